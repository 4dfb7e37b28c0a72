package traffic

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

const (
	engineEnvoy   = "envoy"
	engineBuiltin = "builtin"
)

// engineFlags are the flags of `proxy run` that select and configure the built-in proxy.
type engineFlags struct {
	name, dataDir, logLevel string
	foreignIssuers          string
	files                   []string
	checkOnly               bool
	level                   slog.Level
	login                   LoginFlags
	rules                   RuleSetsFlag
	acme                    acmeFlags
	// surviveInvalid lets the saved configuration replace invalid files.
	surviveInvalid bool
}

func (e *engineFlags) add(f *pflag.FlagSet) {
	f.StringVar(&e.name, "engine", "", "envoy, or builtin for the proxy in this binary (default envoy, or builtin with --file)")
	f.StringArrayVarP(&e.files, "file", "f", nil, "file or directory of documents to serve without servers; can be repeated")
	f.BoolVar(&e.checkOnly, "check", false, "validate the flags and the documents of --file, and exit")
	f.StringVar(&e.dataDir, "data-dir", "",
		"directory in which the built-in proxy saves its configuration, so that it can start while the servers are down; "+
			"with --file, also for its ACME certificates (default with --file: below $STATE_DIRECTORY or ~/.local/state)")
	f.StringVar(&e.logLevel, "log-level", "", "log level of the built-in proxy: debug, info, warn or error (default info)")
	f.StringVar(&e.foreignIssuers, "foreign-issuers", "", "comma-separated URLs, or none, from which the built-in proxy fetches keys for the policies of other namespaces (default any)")
	e.login.Add(f)
	e.rules.Add(f)
	e.acme.add(f)
}

// check chooses the engine, and rejects the flags and arguments that it cannot honor.
func (e *engineFlags) check(cmd *cobra.Command, role string, envoyArguments []string) (err error) {
	if cmd.Flags().Changed("file") {
		e.name, err = cmp.Or(e.name, engineBuiltin), e.checkFileMode(cmd)
	} else {
		e.name, err = cmp.Or(e.name, engineEnvoy), cli.RejectFlags(cmd, "requires --file", "check", "acme", "acme-directory", "acme-ca")
	}
	switch {
	case err != nil:
		return err
	case e.name == engineEnvoy:
		return cmp.Or(cli.RejectFlags(cmd, "requires --engine builtin; Envoy's own options go after --", "data-dir", "log-level"),
			cli.RejectFlags(cmd, "requires --engine builtin, because Envoy does not connect to issuers", "foreign-issuers"),
			cli.RejectFlags(cmd, "requires --engine builtin; for Envoy, pass it to `supercluster auth` or `supercluster waf`", "secrets", "issuer-ca", "rules"))
	case e.name != engineBuiltin:
		return fault.Field("--engine", "%q is not an engine", e.name).WithHint("use envoy or builtin")
	case len(envoyArguments) > 0 || cmd.Flags().Changed("envoy"):
		return fault.New(fault.Invalid, "--envoy and the arguments after -- are only valid for Envoy").WithHint("omit them for the built-in proxy")
	case cmd.Flags().Changed("file") && cmp.Or(role, string(ir.RoleEdge)) != string(ir.RoleEdge):
		return fault.Field("--role", "must be edge with --file").WithHint("sidecars and mesh gateways require servers")
	case cmd.Flags().Changed("foreign-issuers") && e.foreignIssuers != "none" &&
		slices.ContainsFunc(strings.Split(e.foreignIssuers, ","), func(url string) bool { return !policy.IsHTTPS(url) }):
		return fault.Field("--foreign-issuers", "must be https URLs that are separated by commas, or none")
	case e.level.UnmarshalText([]byte(cmp.Or(e.logLevel, "info"))) != nil:
		return fault.Field("--log-level", "%q is not one of debug, info, warn, error", e.logLevel)
	}
	e.dataDir, err = config.Path(e.dataDir)
	return err
}

func (e *engineFlags) checkFileMode(cmd *cobra.Command) error {
	if e.name == engineEnvoy {
		return fault.Field("--file", "requires the built-in proxy").
			WithHint("omit --engine; for Envoy, start a region with `supercluster dev` and use `supercluster apply`")
	}
	return cmp.Or(cli.RejectServerFlags(cmd, "connect", "proxy-cert", "proxy-key", "proxy-ca", "proxy-token-file", "stats-interval"),
		cli.RejectFlags(cmd, "cannot be used with --file, because sidecars and mesh gateways require servers",
			"service", "instance", "upstream", "uses", "services", "sidecar-bind", "app-address", "mesh-gateway", "transparent"))
}
