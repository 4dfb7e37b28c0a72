package secrets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

const putHelp = `Write a new version of a secret. The version has exactly the given fields, unless --merge is specified.

  FIELD=VALUE   the text after the first =; other users can see it in the process list
  FIELD=@FILE   the exact bytes of a file, including a trailing newline
  FIELD=-       the exact bytes of standard input
  FIELD         prompt for the value on the terminal, without echo

For a value that starts with @, or that is a single dash, add a backslash: 'FIELD=\@text', 'FIELD=\-'. One backslash is
removed from those that precede such a value; all others are kept. A field can have up to 1 MiB.

Field names are not encrypted, so an argument that is clearly a value without a name, such as a URL or padded Base64, is
rejected unless the secret already has that field. A new name that may be part of a value gets a warning.

--from-file reads fields from a .env, JSON or YAML file. FIELD arguments replace its fields of the same name.

Without fields, the command changes only the settings that --description, --label, --max-versions, --regions and
--require-version specify. If there are none, it prompts for a field named "value".

If --max-versions lowers the limit below the number of versions, the command asks first, or requires --yes without a terminal.`

// putFlags holds the flags of `secret put`.
type putFlags struct {
	mergeInactive    bool
	merge, create    bool
	remove           []string
	removeLabels     []string
	ifVersion        func() *uint64
	ttl              lifetime
	expires, regions string
	fromFile         []string
	json, keepTypes  []string
	settings         pb.SecretSettings
}

// settingOfFlag lists the flags that change a setting, with the name of the setting.
var settingOfFlag = [][2]string{
	{"description", "description"}, {"label", "labels"}, {"max-versions", "max_versions"}, {"regions", "regions"}, {"require-version", "require_version"},
}

func (p *putFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "create-only" {
			return "create"
		}
		return pflag.NormalizedName(name)
	})
	f.StringArrayVar(&p.fromFile, "from-file", nil, "read fields from this .env, JSON or YAML `file`; - is standard input")
	f.BoolVar(&p.merge, "merge", false, "keep the other fields and the expiry of the current version")
	f.BoolVar(&p.mergeInactive, "merge-inactive", false, "like --merge, even if the current version is deleted or has expired")
	f.StringArrayVar(&p.remove, "remove", nil, "remove this field and keep the others (repeatable)")
	f.StringArrayVar(&p.json, "json-field", nil, "store this `field` as a JSON number, boolean, null, list or object (repeatable)")
	f.StringArrayVar(&p.keepTypes, "keep-type", nil, "with --merge, keep the JSON type of this `field` (repeatable)")
	f.BoolVar(&p.create, "create", false, "fail if the secret already has a value (alias --create-only)")
	p.ifVersion = ifVersionFlag(cmd)
	f.Var(&p.ttl, "ttl", "lifetime of this version, such as 12h or 30d")
	f.StringVar(&p.expires, "expires", "", "time at which this version expires, in RFC 3339 format or as a date (midnight UTC)")
	f.StringVar(&p.regions, "regions", "", "comma-separated regions that receive a read-only copy; empty for none")
	f.StringVar(&p.settings.Description, "description", "", "purpose of the secret; it is not encrypted")
	f.Var(cli.PairsFlag(&p.settings.Labels), "label", "KEY=VALUE, not encrypted (repeatable); other labels are kept")
	f.StringArrayVar(&p.removeLabels, "remove-label", nil, "remove the label with this `key` (repeatable)")
	f.Uint32Var(&p.settings.MaxVersions, "max-versions", 0, "number of versions to keep, at most 100; 0 is the default of 10")
	f.BoolVar(&p.settings.RequireVersion, "require-version", false, "reject later writes that do not specify --if-version")
}

func putCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME [FIELD=VALUE|FIELD=@FILE|FIELD=-|FIELD]...", Short: "Write a new version of a secret, or change its settings", Long: putHelp,
		Example: `  supercluster secret put db/main user=app password
  supercluster secret put app/env --from-file .env
  supercluster secret put tls/shop key=@shop.key --ttl 90d
  printf %s "$PASSWORD" | supercluster secret put db/main password=- --merge --if-version 3
  supercluster secret put db/main --regions dc2,dc3`,
		ValidArgsFunction: completeName(a),
	}
	var (
		flags   putFlags
		request *pb.PutSecretRequest
		fields  []field
	)
	flags.add(cmd)
	message := cli.MessageFlag(cmd)
	cli.YesFlag(cmd)
	// The arguments are checked before the global flags, whose errors quote a stray value such as -oops.
	cmd.Args = func(cmd *cobra.Command, args []string) (err error) {
		if err := cli.Args(1, -1)(cmd, args); err != nil {
			return err
		}
		if request, fields, err = flags.parse(cmd, args, inputIsTerminal(a)); err == nil && a.CheckOutput() != nil {
			return fault.Field("--output", "must be table, json or yaml")
		}
		return err
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err := checkNames(a, cmd, request.GetName(), fields); err != nil {
			return err
		}
		if err := confirmLimit(a, cmd, request); err != nil {
			return err
		}
		if len(fields)+len(flags.fromFile) > 0 || request.GetMerge() {
			if request.Value, err = flags.readValue(cmd.Context(), a, fields); err != nil {
				return err
			}
			request.Value.JsonFields = append(request.Value.JsonFields, flags.json...)
		} else if len(flags.json) > 0 {
			return fault.Field("--json-field", "requires a value for the field")
		}
		// Creating an empty secret would report success and withdraw nothing.
		request.UpdateOnly = request.GetValue() == nil && slices.Equal(request.GetUpdate(), []string{"regions"}) && len(request.GetSettings().GetRegions()) == 0
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			if request.GetMergeInactive() && c.RunsPreviousRelease(ctx) {
				return fault.New(fault.Unsupported, "the server runs a version that does not support --merge-inactive").
					WithHint("upgrade the region first")
			}
			if err := checkRemovedLabels(ctx, cmd, c, request); err != nil {
				return err
			}
			request.Tenant, request.Namespace, request.Options = c.Tenant, c.Namespace, options
			r, err := pb.NewSecretServiceClient(c.Writes).PutSecret(ctx, request)
			if e, ok := fault.As(err); ok && e.Kind == fault.NotFound && request.GetUpdateOnly() {
				return e.WithHint("if this region has lost the secret, destroy its copies in the regions that have them")
			} else if ok && isMissing(e) {
				return e.WithHint("to create it, omit --merge and --remove")
			}
			if err != nil {
				return err
			}
			a.Warn(kind, request.GetName(), r.GetWarnings())
			return a.Print(r, func(t *cli.Table) { notePut(t, request, r.GetSecret()) })
		})
	}
	return cmd
}

// checkRemovedLabels rejects a label that the secret does not have. The API accepts one, as a patch in Vault does.
func checkRemovedLabels(ctx context.Context, cmd *cobra.Command, c *cli.Client, request *pb.PutSecretRequest) error {
	if len(request.GetRemoveLabels()) == 0 || cli.FlagIsSet(cmd, cli.RequestIDFlag) { // a command that is repeated has removed them
		return nil
	}
	m, err := c.StoredSecret(ctx, request.GetName(), 0)
	if err != nil {
		return err
	}
	for _, key := range request.GetRemoveLabels() {
		if _, ok := m.GetLabels()[key]; !ok {
			return fault.New(fault.NotFound, "--remove-label: the secret has no label %q", key).
				WithHint("use the key that `supercluster get secret` prints; nothing was changed")
		}
	}
	return nil
}

// confirmLimit asks before --max-versions gives up versions that the secret has, and passes the answer on to the server.
func confirmLimit(a *cli.App, cmd *cobra.Command, request *pb.PutSecretRequest) error {
	name, limit := request.GetName(), request.GetSettings().GetMaxVersions()
	creates := request.ExpectVersion != nil && request.GetExpectVersion() == 0
	request.Force = cli.FlagIsSet(cmd, "yes")
	if !slices.Contains(request.GetUpdate(), "max_versions") || limit >= secretspec.MaxVersions || creates || request.GetForce() {
		return nil
	}
	var m *pb.Secret
	err := a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		m, err = c.StoredSecret(ctx, name, 0)
		return err
	})
	lost := secretspec.LostByLimit(m, limit)
	change := fmt.Sprintf("let the next value destroy at least %d of the versions of secret %q", lost, name)
	switch {
	case fault.Is(err, fault.Denied):
		change = fmt.Sprintf("let the next value destroy any versions of secret %q beyond the limit", name)
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	case lost == 0:
		return nil
	}
	request.Force = true
	return a.ConfirmDestruction(cmd, change)
}

// readValue combines the fields of --from-file with those of the arguments.
func (p *putFlags) readValue(ctx context.Context, a *cli.App, fields []field) (*pb.SecretValue, error) {
	if len(p.fromFile) == 0 {
		return readFields(ctx, a, fields)
	}
	value, err := readFieldFile(a, p.fromFile[0])
	if err != nil {
		return nil, err
	}
	for _, name := range p.remove {
		if _, ok := secretspec.Field(value, name); ok {
			return nil, fault.Field("--remove", "names a field that the file sets")
		}
	}
	given, err := readFields(ctx, a, fields)
	if err != nil {
		return nil, err
	}
	for _, f := range fields {
		data, _ := secretspec.Field(given, f.name)
		secretspec.SetField(value, f.name, data)
	}
	return value, secretspec.CheckValue(value)
}

func notePut(t *cli.Table, request *pb.PutSecretRequest, m *pb.Secret) {
	switch expires := secretspec.Version(m, 0).GetExpires(); {
	case request.GetValue() == nil:
		t.Note("%s: settings saved", request.GetName())
	case expires != nil:
		t.Note("%s: version %d, expires %s", request.GetName(), m.GetStatus().GetVersion(), cli.TimeText(expires))
	default:
		t.Note("%s: version %d", request.GetName(), m.GetStatus().GetVersion())
	}
}

// parse returns the request without its value, and the fields to read for it.
func (p *putFlags) parse(cmd *cobra.Command, args []string, canPrompt bool) (*pb.PutSecretRequest, []field, error) {
	if first, _, _ := strings.Cut(args[0], "/"); strings.Contains(first, "=") && cmd.ArgsLenAtDash() != 0 {
		return nil, nil, fault.New(fault.Invalid, "the first argument must be the name of the secret, but it looks like FIELD=VALUE").
			WithHint("add the name; if the name does contain =, put -- before it")
	}
	if secretspec.Name("name", args[0]) != nil {
		return nil, nil, fault.Field("NAME", "must be a path such as db/main, of at most 512 bytes").
			WithHint("remove control characters, the segments . and .., and any leading, trailing or repeated /")
	}
	request, err := p.request(cmd, args[0])
	if err != nil {
		return nil, nil, err
	}
	if len(p.fromFile) > 1 || slices.Contains(p.fromFile, "") {
		return nil, nil, fault.Field("--from-file", "requires the path of one file")
	}
	given := args[1:]
	onlySettings := len(request.GetUpdate()) > 0 && !p.merge && request.GetTtl() == nil && request.GetExpires() == nil
	if len(given) == 0 && len(p.remove)+len(p.fromFile) == 0 && !onlySettings {
		if !canPrompt {
			return nil, nil, fault.New(fault.Invalid, "no field is specified, and standard input is not a terminal on which to prompt for one").WithHint(fieldForms)
		}
		given = []string{"value"}
	}
	fields, err := parseFields(given, canPrompt)
	for _, f := range fields {
		if slices.Contains(p.remove, f.name) {
			return nil, nil, f.errorf(fault.Invalid, "is also specified with --remove")
		}
	}
	return request, fields, err
}

func (p *putFlags) request(cmd *cobra.Command, name string) (*pb.PutSecretRequest, error) {
	r := &pb.PutSecretRequest{
		Name: name, Merge: p.merge || p.mergeInactive || len(p.remove) > 0, MergeInactive: p.mergeInactive, RemoveFields: p.remove,
		ExpectVersion: p.ifVersion(), Ttl: cli.OptionalDuration(time.Duration(p.ttl)), KeepTypes: p.keepTypes,
	}
	switch {
	case p.create && (r.GetExpectVersion() != 0 || r.GetMerge()):
		return nil, fault.Field("--create", "cannot be combined with --if-version, --merge or --remove")
	case slices.ContainsFunc(p.remove, func(name string) bool { return name == "" || strings.Contains(name, "=") }):
		return nil, fault.Field("--remove", "takes only the name of a field")
	case p.ttl != 0 && cmd.Flags().Changed("expires"):
		return nil, fault.Field("--ttl", "cannot be combined with --expires")
	case p.create:
		r.ExpectVersion = new(uint64)
	}
	if cmd.Flags().Changed("expires") {
		at, err := time.Parse(time.RFC3339, p.expires)
		if err != nil {
			at, err = time.Parse(time.DateOnly, p.expires)
		}
		if err != nil {
			return nil, fault.Field("--expires", "must be a time such as 2030-01-31T12:00:00Z, or a date").WithHint("for a duration, use --ttl")
		}
		r.Expires = timestamppb.New(at)
	}
	p.settings.Regions = strings.FieldsFunc(p.regions, func(r rune) bool { return r == ',' || r == ' ' })
	for _, pair := range settingOfFlag {
		if cmd.Flags().Changed(pair[0]) || pair[1] == "labels" && len(p.removeLabels) > 0 {
			r.Settings, r.Update = &p.settings, append(r.Update, pair[1])
		}
	}
	r.MergeLabels, r.RemoveLabels = slices.Contains(r.GetUpdate(), "labels"), p.removeLabels
	return r, nil
}
