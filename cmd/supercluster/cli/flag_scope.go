package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	"supercluster/internal/base/fault"
)

// Every command inherits the flags of the root, but not every command uses them. These tables say
// which do. A name stands for a command and all below it.
var (
	// readCommands use --level, --max-age and --session.
	readCommands = []string{
		"get", "history", "diff", "apply", "lookup", "explain", "schema check", "backup create",
		"config get", "config list", "config history", "config diff", "service get", "service list", "route list",
		"tenant list", "namespace list",
		"token list", "token get", "rbac roles", "flag list", "flag eval", "flag get", "flag history",
		"secret get", "secret list", "secret history", "intention check", "intention list", "intention get", "kv get", "kv list",
	}
	// localCommands ask no server.
	localCommands = []string{
		"tls", "region init", "manual", "version", "context list", "context use", "context get", "context delete",
		"backup list", "backup verify", "rbac init", "rbac reset",
		"import verify", "proxy drain", "proxy install", "proxy redirect",
		"import ingress", "backup keygen",
	}
	// regionCommands are about the region as a whole.
	regionCommands = []string{
		"status", "members", "upgrade", "backup", "doctor", "support-bundle", "region", "tenant", "proxy list", "proxy status",
		"federation invite", "federation join",
		"federation status", "federation links", "federation lag", "federation channel", "federation verify",
		"federation import", "federation quarantine", "audit verify", "whoami", "login", "logout", "issuer", "mesh ca",
	}
	// tenantCommands are about a tenant as a whole.
	tenantCommands = []string{"namespace", "placement list", "auth", "token", "rbac roles", "secret keys", "secret rekey", "rbac shared"}
	// displayCommands change nothing and export nothing. So does every command that has one of displayVerbs as its name.
	displayCommands = []string{
		"version", "whoami", "doctor", "upgrade check", "rbac roles", "rbac shared", "secret keys", "import ingress",
		"region drains", "region readiness", "federation links", "federation lag", "federation quarantine",
	}
	displayVerbs = []string{"get", "list", "status", "history", "diff", "verify"}
	// followCommands only read, or change nothing but this machine. So do the commands named watch or check.
	followCommands = []string{
		"lookup", "explain", "timeline", "flag eval", "mesh graph", "traffic", "waf events", "support-bundle", "ui",
		"run", "agent", "auth", "proxy run", "proxy bootstrap", "proxy reload", "dev", "context", "help", "completion",
	}
	// processCommands act on a process of this machine, whichever server the flags name.
	processCommands = []string{"rbac init", "rbac reset", "proxy drain"}
)

// inGroup reports whether a command is one of those named, or below one.
func inGroup(cmd *cobra.Command, names ...string) bool {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return slices.ContainsFunc(names, func(name string) bool { return path == name || strings.HasPrefix(path, name+" ") })
}

// checkScope handles inherited flags that a command does not use. A selector is an error if the
// command writes or exports, because it would affect more than the caller asked for. Otherwise the flag
// gets a warning, because wrapper scripts pass the same flags to every command.
func (a *App) checkScope(cmd *cobra.Command, args []string) error {
	if inGroup(cmd, "tls") {
		why := "applies to server connections; `supercluster tls` reads its CA from the --from or --out directory"
		if err := RejectFlags(cmd, why, "ca", "cert", "key"); err != nil {
			return err
		}
	}
	var unused []string
	kind := cmd.Annotations[KindAnnotation]
	reads := inGroup(cmd, readCommands...) || kind != "" && cmd.Name() != "delete" && cmd.Name() != "rollback"
	if len(args) > 0 && inGroup(cmd, kindVerbs...) {
		kind = KindName(args[0])
	}
	if hint := document.CommandFor(kind); hint != "" {
		return fault.Field("kind", "%q is not a resource kind", kind).WithHint("%s", hint)
	}
	if err := a.useRegionWide(cmd, kind); err != nil {
		return err
	}
	switch {
	case inGroup(cmd, localCommands...):
		unused = []string{"server", "context", "tenant", "namespace", "token", "token-file"}
	case inGroup(cmd, "context add"):
		unused = []string{"context"}
	case inGroup(cmd, "token create") && cmd.Flags().Changed("service"): // the binding is for the namespace
	case inGroup(cmd, "token revoke") && FlagIsSet(cmd, "api") && cmd.Flag("api").Value.String() != "native":
	case inGroup(cmd, "kv advance-revision") && !FlagIsSet(cmd, "namespace"):
		unused = []string{"tenant"}
	case inGroup(cmd, regionCommands...), kind == "tenant", kind == "backup-schedule":
		unused = []string{"tenant", "namespace"}
	case inGroup(cmd, tenantCommands...), kind == "namespace", kind == "role", kind == "binding":
		unused = []string{"namespace"}
	}
	if !reads {
		unused = append(unused, "level", "max-age", "session")
	}
	for _, name := range unused {
		switch {
		case !FlagIsSet(cmd, name), namesArgument(cmd, name, args):
		case wouldNarrow(cmd, name):
			return fault.Field("--"+name, "cannot limit `%s`, which does not use it", cmd.CommandPath()).
				WithHint("omit the flag; a default can be set in SUPERCLUSTER_%s", strings.ToUpper(name))
		default:
			a.Remark("warning: --%s has no effect on `%s`", name, cmd.CommandPath())
		}
	}
	return a.checkVariables(cmd, unused)
}

// onlyDisplays reports whether a command changes nothing and exports nothing.
func onlyDisplays(cmd *cobra.Command) bool {
	return cmd.HasSubCommands() || inGroup(cmd, displayCommands...) || slices.Contains(displayVerbs, cmd.Name())
}

// mayWrite reports whether a command can change something on a server.
func mayWrite(cmd *cobra.Command) bool {
	return !onlyDisplays(cmd) && !inGroup(cmd, followCommands...) && cmd.Name() != "watch" && cmd.Name() != "check"
}

// wouldNarrow reports whether an inherited flag would select a part of what a command writes or exports.
func wouldNarrow(cmd *cobra.Command, flag string) bool {
	switch flag {
	case "tenant", "namespace":
		return !onlyDisplays(cmd)
	case "server", "context":
		return inGroup(cmd, processCommands...)
	default:
		return false
	}
}

// namesArgument reports whether --tenant or --namespace repeats the name that a command is about, as in
// `tenant create shop -t shop`.
func namesArgument(cmd *cobra.Command, flag string, args []string) bool {
	value := cmd.Flag(flag).Value.String()
	if inGroup(cmd, kindVerbs...) {
		return len(args) > 1 && KindName(args[0]) == flag && args[1] == value
	}
	return inGroup(cmd, flag) && len(args) > 0 && args[0] == value
}
