package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// source returns the candidates for the word that is being typed. They need not start with it.
type source func(a *App, cmd *cobra.Command, typed string) []string

// addCompletions lets a shell complete the arguments and flag values of a command and of those below it. It is called only
// when a shell asks, because cobra keeps every flag that has a completion for the life of the process.
func (a *App) addCompletions(cmd *cobra.Command) {
	if cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = a.completeArgument
	}
	register := func(f *pflag.Flag) {
		if _, has := cmd.GetFlagCompletionFunc(f.Name); !has {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, a.completeFlag(f)) // the flag exists, and has no function
			f.Value = lenientFlag{f.Value}
		}
	}
	cmd.PersistentFlags().VisitAll(register)
	cmd.Flags().VisitAll(register)
	for _, child := range cmd.Commands() {
		a.addCompletions(child)
	}
}

// lenientFlag ignores invalid values, which would end a completion. Cobra parses the line twice, so every key seems to be repeated.
type lenientFlag struct{ pflag.Value }

func (f lenientFlag) Set(text string) error {
	_ = f.Value.Set(text) // the command reports it when it runs
	return nil
}

// Candidates returns the words that start with typed, in order. It omits those that a terminal would interpret.
func Candidates(words []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	words = slices.DeleteFunc(slices.Clone(words), func(w string) bool {
		return w == "" || !strings.HasPrefix(w, typed) || fault.Visible(w) != w || strings.ContainsAny(w, "\t\n")
	})
	slices.Sort(words)
	return slices.Compact(words), cobra.ShellCompDirectiveNoFileComp
}

// placeholder returns the word of a command's usage line that stands for an argument, such as NAME, or "" if the command has
// no such argument.
func placeholder(cmd *cobra.Command, position int) string {
	for i, word := range strings.Fields(strings.ReplaceAll(cmd.Use, " [flags] --", ""))[1:] {
		if strings.HasPrefix(word, "-") || word == "|" {
			break
		}
		if i == position || strings.Contains(word, "...") || word == "COMMAND" {
			return strings.Trim(word, "[]{}.")
		}
	}
	return ""
}

// localPlaceholder matches the placeholders of the arguments that can be paths.
var localPlaceholder = regexp.MustCompile(`FILE|DIR|COMMAND`)

func (a *App) completeArgument(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	word := placeholder(cmd, len(args))
	if localPlaceholder.MatchString(word) {
		return nil, cobra.ShellCompDirectiveDefault
	}
	var words []string
	if from := argumentSource(cmd, word, args); from != nil {
		words = from(a, cmd, typed)
	}
	return Candidates(words, typed)
}

// argumentSource returns the source for a placeholder that follows args, or nil.
func argumentSource(cmd *cobra.Command, word string, args []string) source {
	switch word {
	case "KIND":
		return fixed(kindsOf(cmd)...)
	case "VERB":
		return fixed(mapped(access.Verbs(), func(v access.Verb) string { return string(v) })...)
	case "SERVICE", "SOURCE", "DESTINATION":
		return serviceNames
	case "CONSUMER":
		return namesOf("consumer")
	case "REGION":
		return regionNames
	case "NODE", "NAME", "PREFIX", "KEY", "ID", "INSTANCE":
	default:
		return nil
	}
	for i, arg := range args {
		switch placeholder(cmd, i) {
		case "KIND":
			return namesOf(arg)
		case "SERVICE":
			return instanceIDs(arg)
		}
	}
	if inGroup(cmd, "rbac roles") {
		return namesOf("role")
	}
	// What remains is an object of the command's noun, unless the command makes a new one.
	if len(args) > 0 || !cmd.HasParent() || cmd.Parent().Parent() != cmd.Root() ||
		slices.Contains([]string{"create", "add", "run", "bootstrap"}, cmd.Name()) {
		return nil
	}
	if from, ok := nounSources[cmd.Parent().Name()]; ok {
		return from
	}
	return namesOf(cmd.Parent().Name())
}

// kindsOf returns the kinds that a command accepts.
func kindsOf(cmd *cobra.Command) []string {
	switch {
	case inGroup(cmd, "rollout"):
		return mapped(registry.TrafficKinds(), record.Kind.Name)
	case inGroup(cmd, "traffic"):
		return mapped(registry.ProxyKinds(), record.Kind.Name)
	case inGroup(cmd, "override"):
		return []string{record.KindConfig.Name(), record.KindFlag.Name()}
	case inGroup(cmd, "rbac", "audit", "tenant link"):
		return mapped(access.Grantable(), access.Thing.Name)
	}
	return registry.ResourceKinds()
}

// flagChoices lists the values of the flags that accept one of a few words. A command offers those that the help of its flag
// mentions, because flags with the same name can differ, as in `members add --role` and `proxy run --role`.
var flagChoices = map[string]string{
	"api":            "native vault consul etcd",
	"assume":         "imported local",
	"by":             "service route proxy",
	"class":          "control config services endpoints summaries",
	"engine":         "envoy builtin",
	"form":           "full summary",
	"format":         "json yaml toml text dot mermaid",
	"health":         "passing warning critical empty",
	"level":          "local linearizable bounded session home",
	"log-format":     "text json",
	"log-level":      "debug info warn error",
	"only":           "kv services intentions acl",
	"output":         "table json yaml",
	"protocol":       "http http2 grpc tcp",
	"proxy-protocol": "v1 v2",
	"report":         "table json markdown",
	"role":           "edge sidecar voter standby replica",
	"services":       "all on-demand auto",
	"stats":          "routes services listeners",
	"survive":        "node region",
}

// flagSource returns the source for the values of a flag, or nil.
func flagSource(cmd *cobra.Command, f *pflag.Flag) source {
	mentioned := strings.FieldsFunc(f.Usage, func(r rune) bool { return strings.ContainsRune(" ,;:()", r) })
	choices := slices.DeleteFunc(strings.Fields(flagChoices[f.Name]), func(w string) bool { return !slices.Contains(mentioned, w) })
	if len(choices) > 1 {
		return fixed(choices...)
	}
	if cmd.PreRunE != nil { // the flags of a server name nothing that exists
		return nil
	}
	switch f.Name {
	case "context", "issuer":
		return nounSources[f.Name]
	case "tenant", "namespace", "gateway", "role":
		return namesOf(f.Name)
	case "service", "uses":
		return serviceNames
	case "instance":
		if service := cmd.Flag("service"); service != nil {
			return instanceIDs(service.Value.String())
		}
	case "kind", "ceiling-kinds":
		return fixed(kindsOf(cmd)...)
	case "verb", "ceiling-verbs":
		return argumentSource(cmd, "VERB", nil)
	case "region", "regions", "home", "witness", "audience", "replace-keys":
		return regionNames
	case "to", "from":
		if inGroup(cmd, "namespace", "placement", "region", "federation", "secret") {
			return regionNames
		}
	}
	return nil
}

// localUsage matches the help of a flag whose value can be a path.
var localUsage = regexp.MustCompile(`(?i)file|dir|path|PEM|certificate|\bCAs?\b|\bkeys?\b|\blog\b`)

func (a *App) completeFlag(f *pflag.Flag) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		from := flagSource(cmd, f)
		if from == nil {
			if strings.HasPrefix(f.Value.Type(), "string") && localUsage.MatchString(f.Name+" "+f.Usage) {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return Candidates(nil, typed)
		}
		var before string
		if f.Value.Type() == "stringSlice" {
			before = typed[:strings.LastIndex(typed, ",")+1]
		}
		return Candidates(mapped(from(a, cmd, typed[len(before):]), func(w string) string { return before + w }), typed)
	}
}

func fixed(words ...string) source {
	return func(*App, *cobra.Command, string) []string { return words }
}

func mapped[T any](all []T, word func(T) string) []string {
	words := make([]string, len(all))
	for i, one := range all {
		words[i] = word(one)
	}
	return words
}
