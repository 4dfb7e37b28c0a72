package resource

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// ConfigCommand returns the `config` command.
func ConfigCommand(a *cli.App) *cobra.Command {
	watch := a.WatchCommand("watch [PREFIX]", "Watch config entries for changes",
		"  supercluster config watch shop/\n  supercluster config watch -o json --from-revision 100", []pb.Kind{pb.Kind_KIND_CONFIG},
		strings.HasPrefix)
	return cli.Group("config", "Manage versioned config entries",
		"  echo '{\"limit\": 10}' | supercluster config put shop/limits --format json -\n  supercluster config get shop/limits",
		configPutCommand(a), configGetCommand(a), configListCommand(a), configDeleteCommand(a), configHistoryCommand(a),
		configDiffCommand(a), configRollbackCommand(a), watch)
}

func configPutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME [VALUE|-]", Short: "Create or update a config entry",
		Long: `Create or update a config entry. The value comes from the VALUE argument, from standard input (-) or from --file.
It must be UTF-8 text of at most 1 MiB; encode binary data as base64. Put -- before a value that starts with a dash.`,
		Example: `  supercluster config put shop/limits '{"limit": 10}' --format json
  supercluster config put shop/limits.yaml --file limits.yaml -m 'more room'
  supercluster config put shop/limits '{"limit": 2}' --override 1h`,
		Args: cli.Args(1, 2),
	}
	file := cmd.Flags().String("file", "", "file that contains the value")
	format := cmd.Flags().String("format", "", "json, yaml, toml or text (defaults to the extension of the name or file, then the entry's current format, then text)")
	create := cmd.Flags().Bool("create", false, "fail if the entry exists")
	override := OverrideFlag(cmd)
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		entry := &pb.Config{Name: args[0]}
		duration, err := override()
		if err != nil {
			return err
		}
		if entry.Value, err = readValue(a, args[1:], *file); err != nil {
			return err
		}
		if named := cmp.Or(*format, formatOf(*file), formatOf(args[0])); named != "" {
			if entry.Format, err = parseFormat(named); err != nil {
				return err
			}
		}
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			entry.Tenant, entry.Namespace = c.Tenant, c.Namespace
			if duration != nil {
				resource := &pb.Resource{Value: &pb.Resource_Config{Config: entry}}
				return PutOverride(ctx, a, c, &pb.PutOverrideRequest{Resource: resource, Duration: duration, Options: options}, nil)
			}
			r, err := putConfig(ctx, a, c, &pb.PutConfigRequest{Config: entry, ExpectRevision: *expect, CreateOnly: *create, Options: options}, *format != "")
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("%s: revision %s", args[0], cli.WrittenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}

// putConfig writes an entry. Without a format it keeps the one that it has. A change of format is
// reported unless --format asked for it.
func putConfig(ctx context.Context, a *cli.App, c *cli.Client, request *pb.PutConfigRequest, explicit bool) (*pb.PutConfigResponse, error) {
	entry, was := request.GetConfig(), pb.Format_FORMAT_UNSPECIFIED
	if !explicit {
		was = storedEntry(ctx, c, entry.GetName(), pb.Consistency_CONSISTENCY_LOCAL).GetFormat()
	}
	kept := entry.GetFormat() == pb.Format_FORMAT_UNSPECIFIED && cli.FormatText(was) != "text"
	entry.Format = cmp.Or(entry.GetFormat(), was)
	r, err := c.Configs.PutConfig(ctx, request)
	if e, ok := fault.As(err); ok && kept && e.Kind == fault.Invalid && e.Field == "config.value" && e.Hint == "" {
		if err := failedCondition(ctx, c, request); err != nil {
			return nil, err
		}
		return nil, e.WithHint("the entry's format is %s; use --format to change it", cli.FormatText(was))
	} else if err != nil {
		return nil, err
	}
	warnings := r.GetWarnings()
	if was != pb.Format_FORMAT_UNSPECIFIED && was != entry.GetFormat() {
		warnings = append(warnings, "the format changed from "+cli.FormatText(was)+" to "+cli.FormatText(entry.GetFormat()))
	}
	for _, w := range warnings {
		a.Remark("warning: config %s: %s", entry.GetName(), w)
	}
	return r, nil
}

// failedCondition returns the error for a condition of a put that does not hold. The server validates
// the value first, but the format of an entry that the user did not mean to replace is irrelevant.
func failedCondition(ctx context.Context, c *cli.Client, request *pb.PutConfigRequest) error {
	name, expected := request.GetConfig().GetName(), request.GetExpectRevision()
	if !request.GetCreateOnly() && expected == 0 {
		return nil
	}
	stored := storedEntry(ctx, c, name, pb.Consistency_CONSISTENCY_HOME)
	switch revision := cli.HomeRevision(stored); {
	case stored == nil || revision == expected:
		return nil
	case request.GetCreateOnly():
		return fault.New(fault.Exists, "config entry %q already exists", name)
	default:
		return fault.New(fault.Conflict, "config entry %q is at revision %d, expected %d", name, revision, expected).WithHint("read it again, then retry")
	}
}

// storedEntry returns an entry, possibly without its value, or nil if there is none or it cannot be
// read. If a put then drops a format, the server warns of it.
func storedEntry(ctx context.Context, c *cli.Client, name string, level pb.Consistency) *pb.Config {
	read := &pb.ReadOptions{Consistency: level}
	switch {
	case c.May(ctx, access.VerbList, "config", c.Tenant, c.Namespace, name): // a list does not transfer the value
		r, _ := c.Configs.ListConfigs(ctx, &pb.ListConfigsRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Prefix: name, KeysOnly: true, PageSize: 1, Read: read, IgnoreOverrides: true,
		})
		if all := r.GetConfigs(); len(all) > 0 && all[0].GetName() == name {
			return all[0]
		}
	case c.May(ctx, access.VerbGet, "config", c.Tenant, c.Namespace, name):
		r, _ := c.Configs.GetConfig(ctx, &pb.GetConfigRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: read, IgnoreOverrides: true})
		return r.GetConfig()
	}
	return nil
}

// readValue reads a value from the argument, a file or the standard input, and checks its size: an
// oversized request would not reach the server.
func readValue(a *cli.App, args []string, file string) ([]byte, error) {
	value, err := givenValue(a, args, file)
	if e, ok := fault.As(err); ok && e.Kind == fault.TooLarge {
		return nil, fault.New(fault.TooLarge, "a value must be at most %s: %s", fault.Size(registry.MaxConfigValue), e.Message)
	}
	if len(value) > registry.MaxConfigValue {
		return nil, fault.Oversized("", "a value", len(value), registry.MaxConfigValue)
	}
	return value, err
}

func givenValue(a *cli.App, args []string, file string) ([]byte, error) {
	switch {
	case file != "" && len(args) > 0:
		return nil, fault.New(fault.Invalid, "specify either a value or --file, not both")
	case file == "" && len(args) == 0:
		return nil, fault.New(fault.Invalid, "a value is required").WithHint("specify VALUE, - for standard input, or --file; put -- before a value that starts with a dash")
	case file == "" && args[0] != "-":
		return []byte(args[0]), nil
	}
	return a.ReadFile(cmp.Or(file, "-"))
}

// formatOf finds a format in the ending of a name; empty when it tells none.
func formatOf(name string) string {
	switch strings.ToLower(path.Ext(name)) {
	case ".json":
		return "json"
	case ".yaml", ".yml":
		return "yaml"
	case ".toml":
		return "toml"
	}
	return ""
}

func parseFormat(text string) (pb.Format, error) {
	if v, ok := pb.Format_value["FORMAT_"+strings.ToUpper(text)]; ok && v != 0 {
		return pb.Format(v), nil
	}
	return 0, fault.Field("--format", "%q is not one of json, yaml, toml, text", text)
}

func configGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Print the exact value of an entry (control characters are escaped on a terminal), or all its fields with -o json or yaml",
		Example: "  supercluster config get shop/limits\n  supercluster config get shop/limits --revision 12 -o yaml", Args: cli.Args(1, 1),
	}
	revision, watch := cmd.Flags().Uint64("revision", 0, "read at this revision; 0 is the latest"), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.ShowOne(cmd, *watch, pb.Kind_KIND_CONFIG, args[0], func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			r, err := getConfig(ctx, c, args[0], *revision)
			if err != nil {
				return nil, err
			}
			if a.Flags.Output == cli.OutputTable {
				if until := r.GetConfig().GetSource().GetOverrideExpires(); until != nil {
					a.Remark("warning: config %s: this is an override in region %s until %s", args[0], r.GetHeader().GetRegion(), cli.TimeText(until))
				}
				return r.GetHeader(), a.PrintText(r.GetConfig().GetValue())
			}
			return r.GetHeader(), a.Print(r.GetConfig(), nil)
		})
	}
	return cmd
}

func getConfig(ctx context.Context, c *cli.Client, name string, revision uint64) (*pb.GetConfigResponse, error) {
	return c.Configs.GetConfig(ctx, &pb.GetConfigRequest{Read: c.Read, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Revision: revision})
}

func configListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [PREFIX]", Short: "List config entries",
		Example: "  supercluster config list shop/", Args: cli.Args(0, 1),
	}
	revision := cmd.Flags().Uint64("revision", 0, "read at this revision; 0 is the latest")
	values, watch := cmd.Flags().Bool("values", false, "include the values"), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		prefix := strings.Join(args, "")
		return a.Show(cmd, *watch, pb.Kind_KIND_CONFIG, prefix, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			var at *pb.ReadHeader
			all, err := cli.Pages(func(token string) ([]*pb.Config, string, error) {
				r, err := c.Configs.ListConfigs(ctx, &pb.ListConfigsRequest{
					Read: c.Read, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, KeysOnly: !*values, Revision: *revision,
					PageSize: cli.PageSize, PageToken: token,
				})
				at = r.GetHeader()
				return r.GetConfigs(), r.GetNextPageToken(), err
			})
			if err != nil {
				return nil, err
			}
			if len(all) == 0 && prefix != "" {
				a.Remark("warning: no config entry starts with %q", prefix)
			}
			return at, cli.PrintEntries(a, all, *values, func(t *cli.Table) {
				t.Header = []string{"NAME", "FORMAT", "REVISION", "VERSION", "TIME", "AUTHOR", "MESSAGE"}
				if *values {
					t.Header = append(t.Header, "VALUE")
				}
				for _, x := range all {
					t.Add(append(configRow(x), string(x.GetValue()))[:len(t.Header)]...)
				}
			})
		})
	}
	return cmd
}

func configRow(x *pb.Config) []string {
	return []string{
		x.GetName(), cli.FormatText(x.GetFormat()), cli.RevisionText(x), fmt.Sprint(x.GetMeta().GetVersion()),
		cli.TimeText(x.GetTime()), cli.OrDash(x.GetAuthor()), x.GetMessage(),
	}
}

func configDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete a config entry and keep its history", Example: "  supercluster config delete shop/limits", Args: cli.Args(1, 1)}
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Configs.DeleteConfig(ctx, &pb.DeleteConfigRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], ExpectRevision: *expect, Options: options,
		})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("%s deleted, revision %s", args[0], cli.WrittenAt(r.GetHeader())) })
	})
}
