package cli

import (
	"cmp"
	"context"
	"path"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
)

func (a *App) configCommand() *cobra.Command {
	watch := a.watchCommand("watch [PREFIX]", "Watch config entries for changes",
		"  supercluster config watch shop/\n  supercluster config watch -o json --from-revision 100", []pb.Kind{pb.Kind_KIND_CONFIG},
		strings.HasPrefix)
	return group("config", "Manage versioned config entries",
		"  echo '{\"limit\": 10}' | supercluster config put shop/limits --format json -\n  supercluster config get shop/limits",
		a.configPutCommand(), a.configGetCommand(), a.configListCommand(), a.configDeleteCommand(), a.configHistoryCommand(),
		a.configDiffCommand(), a.configRollbackCommand(), watch)
}

func (a *App) configPutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME [VALUE|-]", Short: "Create or update a config entry",
		Long: `Create or update a config entry. The value comes from the VALUE argument, from standard input (-) or from --file.
It must be UTF-8 text of at most 1 MiB; encode binary data as base64. Put -- before a value that starts with a dash.`,
		Example: `  supercluster config put shop/limits '{"limit": 10}' --format json
  supercluster config put shop/limits.yaml --file limits.yaml -m 'more room'`,
		Args: args(1, 2),
	}
	file := cmd.Flags().String("file", "", "file that contains the value")
	format := cmd.Flags().String("format", "", "json, yaml, toml or text (defaults to the extension of the name or file, then the entry's current format, then text)")
	create := cmd.Flags().Bool("create", false, "fail if the entry exists")
	expect, message := revisionFlag(cmd), messageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		entry := &pb.Config{Name: args[0]}
		var err error
		if entry.Value, err = a.value(args[1:], *file); err != nil {
			return err
		}
		if named := first(*format, formatOf(*file), formatOf(args[0])); named != "" {
			if entry.Format, err = parseFormat(named); err != nil {
				return err
			}
		}
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			entry.Tenant, entry.Namespace = c.tenant, c.namespace
			r, err := a.putConfig(ctx, c, &pb.PutConfigRequest{Config: entry, ExpectRevision: *expect, CreateOnly: *create, Options: options}, *format != "")
			if err != nil {
				return err
			}
			return a.print(r, func(t *table) {
				t.note("%s: revision %s", args[0], writtenAt(r.GetHeader()))
				t.version(args[0], r.GetConfig().GetMeta())
			})
		})
	}
	return cmd
}

// putConfig writes an entry. Without a format it keeps the one that it has. A change of format is
// reported unless --format asked for it.
func (a *App) putConfig(ctx context.Context, c *Client, request *pb.PutConfigRequest, explicit bool) (*pb.PutConfigResponse, error) {
	entry, was := request.GetConfig(), pb.Format_FORMAT_UNSPECIFIED
	if !explicit {
		was = c.storedFormat(ctx, entry.GetName())
	}
	kept := entry.GetFormat() == pb.Format_FORMAT_UNSPECIFIED && formatText(was) != "text"
	entry.Format = cmp.Or(entry.GetFormat(), was)
	r, err := c.configs.PutConfig(ctx, request)
	if e, ok := fault.As(err); ok && kept && e.Kind == fault.Invalid && e.Field == "config.value" && e.Hint == "" {
		return nil, e.WithHint("the entry's format is %s; use --format to change it", formatText(was))
	} else if err != nil {
		return nil, err
	}
	warnings := r.GetWarnings()
	if was != pb.Format_FORMAT_UNSPECIFIED && was != entry.GetFormat() {
		warnings = append(warnings, "the format changed from "+formatText(was)+" to "+formatText(entry.GetFormat()))
	}
	for _, w := range warnings {
		a.remark("warning: config %s: %s", entry.GetName(), w)
	}
	return r, nil
}

// storedFormat returns the format of an entry; unspecified if there is none or it cannot be read.
// If a put then drops a format, the server warns of it.
func (c *Client) storedFormat(ctx context.Context, name string) pb.Format {
	r, _ := c.configs.ListConfigs(ctx, &pb.ListConfigsRequest{
		Tenant: c.tenant, Namespace: c.namespace, Prefix: name, KeysOnly: true, PageSize: 1,
		Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL},
	})
	if all := r.GetConfigs(); len(all) > 0 && all[0].GetName() == name {
		return all[0].GetFormat()
	}
	return pb.Format_FORMAT_UNSPECIFIED
}

// value reads a value from where the arguments say. One over the limit would not reach the server that refuses it.
func (a *App) value(args []string, file string) ([]byte, error) {
	value, err := a.givenValue(args, file)
	if e, ok := fault.As(err); ok && e.Kind == fault.TooLarge {
		return nil, fault.New(fault.TooLarge, "a value must be at most %s: %s", fault.Size(registry.MaxConfigValue), e.Message)
	}
	if len(value) > registry.MaxConfigValue {
		return nil, fault.Oversized("", "a value", len(value), registry.MaxConfigValue)
	}
	return value, err
}

func (a *App) givenValue(args []string, file string) ([]byte, error) {
	switch {
	case file != "" && len(args) > 0:
		return nil, fault.New(fault.Invalid, "specify either a value or --file, not both")
	case file == "" && len(args) == 0:
		return nil, fault.New(fault.Invalid, "a value is required").WithHint("specify VALUE, - for standard input, or --file; put -- before a value that starts with a dash")
	case file == "" && args[0] != "-":
		return []byte(args[0]), nil
	}
	return a.read(first(file, "-"))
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

func (a *App) configGetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Print the exact value of an entry (control characters are escaped on a terminal), or all its fields with -o json or yaml",
		Example: "  supercluster config get shop/limits\n  supercluster config get shop/limits --revision 12 -o yaml", Args: args(1, 1),
	}
	revision, watch := cmd.Flags().Uint64("revision", 0, "read at this revision; 0 is the latest"), watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.show(cmd, *watch, pb.Kind_KIND_CONFIG, args[0], func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			r, err := c.getConfig(ctx, args[0], *revision)
			if err != nil {
				return nil, err
			}
			if a.flags.output == outputTable {
				return r.GetHeader(), a.printText(r.GetConfig().GetValue())
			}
			return r.GetHeader(), a.print(r.GetConfig(), nil)
		})
	}
	return cmd
}

func (c *Client) getConfig(ctx context.Context, name string, revision uint64) (*pb.GetConfigResponse, error) {
	return c.configs.GetConfig(ctx, &pb.GetConfigRequest{Read: c.read, Tenant: c.tenant, Namespace: c.namespace, Name: name, Revision: revision})
}

func (a *App) configListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ls [PREFIX]", Short: "List config entries", Example: "  supercluster config ls shop/", Args: args(0, 1)}
	revision := cmd.Flags().Uint64("revision", 0, "read at this revision; 0 is the latest")
	values, watch := cmd.Flags().Bool("values", false, "include the values"), watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		prefix := strings.Join(args, "")
		return a.show(cmd, *watch, pb.Kind_KIND_CONFIG, prefix, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			var at *pb.ReadHeader
			all, err := pages(func(token string) ([]*pb.Config, string, error) {
				r, err := c.configs.ListConfigs(ctx, &pb.ListConfigsRequest{
					Read: c.read, Tenant: c.tenant, Namespace: c.namespace, Prefix: prefix, KeysOnly: !*values, Revision: *revision,
					PageSize: pageSize, PageToken: token,
				})
				at = r.GetHeader()
				return r.GetConfigs(), r.GetNextPageToken(), err
			})
			if err != nil {
				return nil, err
			}
			if len(all) == 0 && prefix != "" {
				a.remark("warning: no config entry starts with %q", prefix)
			}
			return at, printList(a, all, func(t *table) {
				t.header = []string{"NAME", "FORMAT", "REVISION", "VERSION", "TIME", "AUTHOR", "MESSAGE"}
				if *values {
					t.header = append(t.header, "VALUE")
				}
				for _, x := range all {
					t.add(append(configRow(x), string(x.GetValue()))[:len(t.header)]...)
				}
			})
		})
	}
	return cmd
}

func configRow(x *pb.Config) []string {
	return []string{
		x.GetName(), formatText(x.GetFormat()), utoa(homeRevision(x)), utoa(x.GetMeta().GetVersion()),
		timeText(x.GetTime()), orDash(x.GetAuthor()), x.GetMessage(),
	}
}

func (a *App) configDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete a config entry and keep its history", Example: "  supercluster config delete shop/limits", Args: args(1, 1)}
	expect, message := revisionFlag(cmd), messageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.configs.DeleteConfig(ctx, &pb.DeleteConfigRequest{
				Tenant: c.tenant, Namespace: c.namespace, Name: args[0], ExpectRevision: *expect, Options: options,
			})
			if err != nil {
				return err
			}
			return a.print(r, func(t *table) { t.note("%s deleted, revision %s", args[0], writtenAt(r.GetHeader())) })
		})
	}
	return cmd
}
