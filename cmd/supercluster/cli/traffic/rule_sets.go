package traffic

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/waf"
	"supercluster/waf/rules"
)

// RuleSetsFlag is the flag --rules of `waf` and `proxy run`.
type RuleSetsFlag struct {
	pflag.Value
	paths map[string]string
	// names also has the repeated names, of which pflag keeps only the last value.
	names []string
}

// Add defines the flag.
func (f *RuleSetsFlag) Add(flags *pflag.FlagSet) {
	flags.StringToStringVar(&f.paths, "rules", nil, "rule set as NAME=FILE with SecRule directives, for use in a policy's rule_sets; can be repeated")
	f.Value, flags.Lookup("rules").Value = flags.Lookup("rules").Value, f
}

// Set implements pflag.Value.
func (f *RuleSetsFlag) Set(text string) error {
	pairs := []string{text}
	if strings.Count(text, "=") > 1 { // as pflag reads it
		pairs, _ = csv.NewReader(strings.NewReader(text)).Read()
	}
	for _, pair := range pairs {
		name, _, _ := strings.Cut(pair, "=")
		f.names = append(f.names, name)
	}
	return f.Value.Set(text)
}

// Read loads the rule sets.
func (f *RuleSetsFlag) Read(a *cli.App) (map[string]*rules.Set, error) {
	for n, name := range f.names {
		if slices.Contains(f.names[:n], name) {
			return nil, fault.Field("--rules", "%q is specified twice", name).WithHint("use another name, a pattern such as *.conf, or Include")
		}
	}
	all := map[string]*rules.Set{}
	for name, path := range f.paths {
		if err := cmp.Or(valid.Label("--rules", name), cli.CheckLocalPath("--rules", path)); err != nil {
			return nil, err
		}
		set, err := waf.ReadRuleSet(path)
		if err != nil {
			return nil, fault.Field("--rules", "cannot load rule set %q: %v", name, err)
		}
		if all[name] = set; len(set.Ignored) > 0 {
			fmt.Fprintf(a.Err, "warning: rule set %q: these settings are ignored because policies control them: %q\n", name, set.Ignored)
		}
	}
	return all, nil
}
