package cli

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// checkFlags runs before every command. It rejects flags that the command would ignore, and values
// that it would take for "not given" or for something else.
func (a *App) checkFlags(cmd *cobra.Command, args []string) error {
	if cmd.Name() == cobra.ShellCompRequestCmd {
		a.addCompletions(cmd.Root())
		return nil
	}
	a.timeoutGiven = FlagIsSet(cmd, "timeout")
	err := checkTokenFlags(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if err == nil && f.Changed {
			err = cmp.Or(checkNotEmpty(cmd, f), checkValue(cmd, f))
		}
	})
	if err != nil {
		return err
	}
	if err := cmp.Or(checkArguments(cmd, args), checkExclusive(cmd)); err != nil {
		return err
	}
	if inGroup(cmd, "dev") && !FlagIsSet(cmd, "regions") {
		if err := RejectFlags(cmd, "applies between regions, so it requires --regions 2 or more", "delay"); err != nil {
			return err
		}
	}
	if cmd.PreRunE != nil { // commands that run a node reject client flags themselves
		return nil
	}
	if err := a.CheckOutput(); err != nil {
		return err
	}
	if err := a.checkScope(cmd, args); err != nil {
		return err
	}
	if a.Flags.tokenFile == "-" && !inGroup(cmd, "context") && !inGroup(cmd, localCommands...) {
		_, err = a.TokenSource() // before the command, or a copy of the App, reads the standard input
	}
	return err
}

// zeroHints lists the flags for which 0 would mean "not given", each with what to write instead.
var zeroHints = map[string]string{
	"if-revision":      "revisions start at 1; to write only if the record does not exist, use `config put --create` or `put --create`",
	"weight":           "specify 1 to 65535; to stop traffic to an instance, use `service deregister --drain`",
	"every":            "specify an interval such as 5s, or omit the flag to run once",
	"max-age":          "to read the latest data, use --level home or --level linearizable",
	"deregister-after": "specify at least 10s, or omit the flag to keep the instance",
	"check-interval":   leaveOut,
	"check-timeout":    leaveOut,
	"check-rise":       leaveOut,
	"check-fall":       leaveOut,
	"lifetime":         leaveOut,
	"at-once":          leaveOut,
	"limit":            leaveOut,
	"rule":             leaveOut,
	"revision":         leaveOut,
}

const leaveOut = "omit the flag to use the default"

// checkValue checks the value of a flag that was given. A flag also takes 0 if its help says what
// that means ("0 is ...").
func checkValue(cmd *cobra.Command, f *pflag.Flag) error {
	name, text := "--"+f.Name, f.Value.String()
	switch f.Value.Type() {
	case "int", "int32", "int64", "uint32", "uint64", "duration":
		if f.Name == "timeout" || f.Name == "port-offset" || inGroup(cmd, "tls") {
			return nil // checked where they are used
		}
		if strings.HasPrefix(text, "-") {
			return fault.Field(name, "must not be negative, got %s", text)
		}
		if hint := zeroHints[f.Name]; hint != "" && (text == "0" || text == "0s") && !strings.Contains(f.Usage, "0 is ") {
			return fault.Field(name, "must be greater than 0").WithHint("%s", hint)
		}
	case "string":
		return checkPathFlag(cmd, f)
	}
	return nil
}

// isConfigKey reports whether a flag sets a key of the server configuration, which has its own rules.
func isConfigKey(cmd *cobra.Command, f *pflag.Flag) bool {
	return cmd.PreRunE != nil && slices.ContainsFunc(config.Fields(), func(key config.Field) bool { return key.Flag == f.Name })
}

// checkPathFlag checks the flags that name a file or directory to create. --out takes - or a URL
// only if its help mentions it.
func checkPathFlag(cmd *cobra.Command, f *pflag.Flag) error {
	path := f.Value.String()
	switch f.Name {
	case "out":
		if inGroup(cmd, "backup") || path == "-" && strings.Contains(f.Usage, " - ") {
			return nil
		}
	case "data-dir":
		if _, err := os.Stat(path); err == nil { // it may hold the data of a server
			return nil
		}
	case "proxy-cert", "proxy-key", "proxy-ca", "tls-certificate", "tls-key", "tls-cert", "ca", "cert", "key":
	default:
		return nil
	}
	return CheckLocalPath("--"+f.Name, path)
}

var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

// CheckLocalPath rejects - and URLs in an argument that must be a local path.
func CheckLocalPath(field, path string) error {
	if path == "-" {
		return fault.Field(field, "must be a path, not - (standard input or output)").WithHint("use ./- for a file with that name")
	}
	if scheme := urlScheme.FindString(path); scheme != "" { // the rest may hold a password
		return fault.Field(field, "must be a local path, not a URL (%s...)", scheme).WithHint("specify a file or directory on this machine")
	}
	return nil
}

// exclusiveFlags are pairs of flags of which a command can honour only one.
var exclusiveFlags = [][2]string{
	{"watch", "wait"}, {"watch", "revision"}, {"watch", "explain"}, {"region", "all-regions"}, {"token", "token-file"},
}

func checkExclusive(cmd *cobra.Command) error {
	for _, pair := range exclusiveFlags {
		if FlagIsSet(cmd, pair[0]) && FlagIsSet(cmd, pair[1]) {
			return fault.New(fault.Invalid, "--%s and --%s cannot be used together", pair[0], pair[1]).WithHint("omit one of the flags")
		}
	}
	return nil
}

// FlagIsSet reports whether a flag was specified with a value other than its default.
func FlagIsSet(cmd *cobra.Command, name string) bool {
	f := cmd.Flags().Lookup(name)
	if f == nil || !f.Changed {
		return false
	}
	value := f.Value.String()
	return value != f.DefValue && (f.DefValue != "" || !isZeroText(f, value))
}

// RejectFlags fails if one of the flags was specified. why completes the sentence "--flag: ...".
func RejectFlags(cmd *cobra.Command, why string, names ...string) error {
	for _, name := range names {
		if FlagIsSet(cmd, name) {
			return fault.Field("--"+name, "%s", why).WithHint("omit the flag")
		}
	}
	return nil
}

// RejectServerFlags rejects the flags for servers, and some more, in a command that reads --file instead.
func RejectServerFlags(cmd *cobra.Command, more ...string) error {
	names := slices.DeleteFunc(ClientFlags(), func(name string) bool { return name == "tenant" || name == "namespace" || name == "output" })
	return RejectFlags(cmd, "cannot be used with --file, because the configuration does not come from servers", append(names, more...)...)
}
