package importing

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/migrate/haproxy"
	"supercluster/migrate/nginx"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

const convertHelp = `

The YAML files are written to --out, which must be a new or empty directory. No server is contacted. --tenant and
--namespace are written into the documents; without them, "supercluster apply" decides. Use a separate namespace for
each configuration.

The report is printed to the standard output. It has a verdict for every directive: converted, converted with a
difference, not needed, or manual. Routes whose security rules cannot be converted reject all requests.

The exit code is 0 if no step is manual, 5 if the files were written but some steps are manual, and 2 if the
configuration cannot be read or has no server.`

const engineHelp = `

With --engine builtin, the files are for the built-in proxy, which can also delay, queue and buffer requests. They need
no server or other process: the report ends with the "supercluster proxy run -f" command that serves them.`

func nginxCommand(a *cli.App) *cobra.Command {
	return proxyCommand(a, nginx.Import, &cobra.Command{
		Use: "nginx FILE --out DIR", Short: "Convert an NGINX configuration to a gateway",
		Long: `Convert an NGINX configuration to routes, services, policies and a gateway named "imported". FILE is nginx.conf or a
fragment, such as a file in conf.d. Includes are followed, and ${NAME} is replaced with the environment variable.
See docs/migration/moving-from-nginx.md.`,
		Example: `  supercluster import nginx /etc/nginx/nginx.conf --out gateway && supercluster apply -f gateway
  supercluster import nginx /etc/nginx/nginx.conf --engine builtin --out gateway
  supercluster import nginx default.conf.template --env BACKEND=web:8080 --out gateway
  supercluster import nginx copy/etc/nginx/nginx.conf --root copy --out gateway --report markdown > report.md`,
	})
}

func haproxyCommand(a *cli.App) *cobra.Command {
	return proxyCommand(a, haproxy.Import, &cobra.Command{
		Use: "haproxy FILE --out DIR", Short: "Convert an HAProxy configuration to a gateway",
		Long: `Convert an HAProxy configuration to routes, services, policies and a gateway named "imported". FILE is haproxy.cfg, a
fragment, or a directory of .cfg files. ACL lists and maps are read, and environment variables are expanded.
See docs/migration/moving-from-haproxy.md.`,
		Example: `  supercluster import haproxy /etc/haproxy/haproxy.cfg --out gateway && supercluster apply -f gateway
  supercluster import haproxy /etc/haproxy/haproxy.cfg --engine builtin --out gateway
  supercluster import haproxy haproxy.cfg --env PORT=8080 --out gateway -o json`,
	})
}

// importer converts the configuration in a file.
type importer func(file string, o conversion.Options) (*conversion.Result, error)

// proxyCommand is a convertCommand with flags for the environment and the file system of a proxy.
func proxyCommand(a *cli.App, convert importer, cmd *cobra.Command) *cobra.Command {
	options := sourceFlags(cmd)
	engine := cmd.Flags().String("engine", "envoy", "proxy that will serve the files: envoy or builtin")
	cmd.Long += engineHelp
	return convertCommand(a, func(file string, _ conversion.Options) (*conversion.Result, error) {
		o, err := options(a)
		if err != nil {
			return nil, err
		}
		if o.Builtin = *engine == "builtin"; !o.Builtin && *engine != "envoy" {
			return nil, fault.Field("--engine", "%q is not an engine", *engine).WithHint("use envoy or builtin")
		}
		result, err := convert(file, o)
		if err == nil && result.IsEmpty() {
			return nil, fault.New(fault.Invalid, "no server was found in %s, so there is nothing to import", file).
				WithHint("import it together with the files that define the servers")
		}
		return result, err
	}, cmd)
}

// sourceFlags adds --env and --root to a command, and returns a function that evaluates them.
func sourceFlags(cmd *cobra.Command) func(*cli.App) (conversion.Options, error) {
	env := cmd.Flags().StringArray("env", nil, "environment variable as NAME=VALUE, which overrides the environment of this command; can be repeated")
	root := cmd.Flags().String("root", "", "directory that stands for / when included files are read, such as a copy of the proxy's files")
	return func(a *cli.App) (o conversion.Options, _ error) {
		given := map[string]string{}
		for _, pair := range *env {
			name, value, ok := strings.Cut(pair, "=")
			if !ok || name == "" {
				return o, fault.Field("--env", "must have the form NAME=VALUE")
			}
			given[name] = value
		}
		if info, err := os.Stat(*root); *root != "" && (err != nil || !info.IsDir()) {
			return o, fault.Field("--root", "%s is not a directory", *root)
		}
		o.Root, o.Env = *root, func(name string) (string, bool) {
			if value, ok := given[name]; ok {
				return value, true
			}
			return a.Getenv(name), a.Getenv(name) != ""
		}
		return o, nil
	}
}

// convertCommand completes a command that converts a file to documents and prints the verdicts.
func convertCommand(a *cli.App, convert importer, cmd *cobra.Command) *cobra.Command {
	cmd.Long += convertHelp
	cmd.Args = cli.Args(1, 1)
	out := cmd.Flags().String("out", "", "directory for the YAML files; it must be new or empty")
	format := cmd.Flags().String("report", "", "format of the report: table, json or markdown (default that of --output)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *out == "" {
			return fault.Field("--out", "is required").WithHint("specify a new or empty directory for the YAML files")
		}
		scope := document.Scope{Tenant: givenFlag(cmd, "tenant"), Namespace: givenFlag(cmd, "namespace")}
		if err := cmp.Or(chooseReport(a, cmd, *format), valid.OptionalLabel("--tenant", scope.Tenant),
			valid.OptionalLabel("--namespace", scope.Namespace), conversion.CheckDirectory(*out)); err != nil {
			return err
		}
		result, err := convert(args[0], conversion.Options{})
		if err != nil {
			return err
		}
		files, err := result.Files(scope)
		if err != nil {
			return err
		}
		if err := conversion.Write(*out, files); err != nil {
			return err
		}
		report := result.Report(files)
		if result.Builtin && len(files) > 0 {
			report.Steps = append(report.Steps, runCommand(*out, gatewayOf(result), scope, report.AllowPaths)+shellFlag("--admin", result.Admin))
		}
		if *format == "markdown" {
			err = a.PrintText(report.Markdown())
		} else {
			err = a.PrintPlain(report, verdictTable(report, result, *out))
		}
		if err == nil && report.Summary.Manual > 0 {
			return cli.Exit(fault.Conflict)
		}
		return err
	}
	return cmd
}

func givenFlag(cmd *cobra.Command, name string) string {
	if !cmd.Flags().Changed(name) {
		return ""
	}
	return cmd.Flag(name).Value.String()
}

// chooseReport applies --report to the output format.
func chooseReport(a *cli.App, cmd *cobra.Command, format string) error {
	switch {
	case format == "":
		return a.CheckOutput()
	case format != cli.OutputTable && format != "json" && format != "markdown":
		return fault.Field("--report", "%q is not one of table, json, markdown", format)
	case cmd.Flags().Changed("output") && a.Flags.Output != format:
		return fault.Field("--report", "cannot be combined with a different --output")
	case format != "markdown":
		a.Flags.Output = format
	}
	return nil
}

// gatewayOf returns the name of the first gateway of an import, or "".
func gatewayOf(r *conversion.Result) string {
	for _, d := range r.Documents {
		if g, ok := d.Message.(*pb.Gateway); ok {
			return g.GetName()
		}
	}
	return ""
}

// needsAuthServer reports whether an access policy of an import depends on `supercluster auth`.
func needsAuthServer(r *conversion.Result) bool {
	return slices.ContainsFunc(r.Documents, func(d *conversion.Document) bool {
		access, ok := d.Message.(*pb.Access)
		return ok && policy.NeedsAuthService(access)
	})
}

// maxColumn is the width of the directives in a table, in characters.
const maxColumn = 48

func verdictTable(r *conversion.Report, result *conversion.Result, directory string) *cli.Table {
	t := &cli.Table{Header: []string{"LINE", "DIRECTIVE", "VERDICT", "NOTE"}}
	for _, d := range r.Directives {
		text := []rune(d.Short())
		if len(text) > maxColumn {
			text = append(text[:maxColumn-3], []rune("...")...)
		}
		t.Add(d.String(), string(text), d.Words(), d.Note())
	}
	if len(r.Defaults) > 0 {
		t.Note("\nDifferences in defaults:")
	}
	for _, difference := range r.Defaults {
		t.Note("  - %s", difference)
	}
	if len(r.Absent) > 0 {
		t.Note("\nFiles to copy:")
	}
	for _, file := range r.CopyList() {
		t.Note("  - %s", file)
	}
	t.Note("\n%s", r.Summary)
	if len(r.Files) == 0 {
		t.Note("Nothing was converted, so %s is empty.", directory)
		return t
	}
	t.Note("Wrote %s to %s. Next steps:", strings.Join(r.Files, ", "), directory)
	steps := r.Steps
	if !result.Builtin {
		steps = envoySteps(result, directory, r.AllowPaths)
	}
	for _, step := range steps {
		t.Note("  %s", step)
	}
	return t
}

// envoySteps returns the commands that apply an import to a region and configure Envoy.
func envoySteps(r *conversion.Result, directory string, paths []string) []string {
	steps := []string{"supercluster apply -f " + cli.ShellWord(directory)}
	if needsAuthServer(r) {
		steps = append(steps, "supercluster auth   # verifies the credentials of access policies; see docs/traffic/auth-server.md")
	}
	for _, step := range r.Steps {
		steps = append(steps, "# "+step)
	}
	if gateway := gatewayOf(r); gateway != "" {
		steps = append(steps, "supercluster proxy bootstrap edge-1 --gateway "+gateway+shellFlag("--allow-path", paths...)+" > envoy.yaml")
	}
	return steps
}

// runCommand returns the command that serves an import with the built-in proxy. A fragment can lack a gateway.
func runCommand(directory, gateway string, scope document.Scope, paths []string) string {
	command := "supercluster proxy run" + shellFlag("-f", directory)
	if gateway == "" {
		command += " --listen 127.0.0.1:10000"
	}
	return command + shellFlag("--tenant", scope.Tenant) + shellFlag("--namespace", scope.Namespace) + shellFlag("--allow-path", paths...)
}

// shellFlag returns a space, the flag and the value for each value that is not empty.
func shellFlag(name string, values ...string) string {
	var b strings.Builder
	for _, value := range values {
		if value != "" {
			b.WriteString(" " + name + " " + cli.ShellWord(value))
		}
	}
	return b.String()
}
