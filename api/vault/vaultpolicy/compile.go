package vaultpolicy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/registry/access"
)

// Root has the rules of the policy root.
var Root = []Rule{{Prefix: true, Capabilities: Capabilities}}

// Default and DefaultText are the policy default until it is written. They have those rules of Vault's whose paths are served.
var Default, DefaultText = func() (rules []Rule, text string) {
	for _, path := range []string{
		"auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self", "sys/capabilities-self", "sys/leases/lookup", "sys/leases/renew", "sys/renew",
	} {
		capability := "update"
		if strings.HasSuffix(path, "lookup-self") {
			capability = "read"
		}
		rules = append(rules, Rule{Path: path, Capabilities: []string{capability}})
		text += fmt.Sprintf("path %q {\n  capabilities = [%q]\n}\n", path, capability)
	}
	return rules, text
}()

// Login has the values of the parameters for one token.
type Login struct {
	// Accessor is that of the login method.
	Accessor string            `json:"accessor"`
	Name     string            `json:"name"`
	Metadata map[string]string `json:"metadata,omitempty"`
	// Unsigned is set if no issuer vouches for the metadata. A value must then stay within one segment of a path.
	Unsigned bool `json:"unsigned,omitempty"`
}

// set has a bit for each of Capabilities, and one for Deny.
type set uint16

const denied set = 1 << 15

func setOf(names []string) (s set) {
	for _, name := range names {
		if i := slices.Index(Capabilities, name); i >= 0 {
			s |= 1 << i
		} else {
			s |= denied
		}
	}
	return s
}

func union(a, b set) set { return a | b }

func (s set) has(i int) bool { return s&denied == 0 && s&(1<<i) != 0 }

// granted returns the capabilities that are in effect.
func (s set) granted() set {
	if s&denied != 0 {
		return 0
	}
	return s
}

// forList has the capabilities that a list can require, and onlyList the one that no other request does.
var forList, onlyList = setOf([]string{"list", "sudo"}), setOf([]string{"list"})

// plain returns the path with a letter for each parameter.
func (r *Rule) plain() string { return parameter.ReplaceAllLiteralString(r.Path, "x") }

func (r *Rule) isTemplate() bool { return strings.Contains(r.Path, "{{") }

// literal returns the text that all paths which the rule can match start with.
func (r *Rule) literal() string {
	text, _, _ := strings.Cut(r.Path, "{{")
	return text
}

// resolve returns the path of a rule for a login. ok is false if a parameter has no value, and escapes is set if a
// value adds segments that it must not.
func (r *Rule) resolve(login *Login) (path string, ok, escapes bool) {
	ok = true
	path = parameter.ReplaceAllStringFunc(r.Path, func(text string) (value string) {
		m := parameter.FindStringSubmatch(text)
		found := login != nil && login.Accessor == m[1]
		if found && m[2] == "" {
			value = login.Name
		} else if found {
			value, found = login.Metadata[m[2]]
			escapes = escapes || login.Unsigned && strings.Contains(value, "/")
		}
		ok = ok && found
		return value
	})
	return path, ok, escapes
}

// Compile returns what the rules of all policies of a token allow. login is nil if no login has issued the token.
func Compile(rules []Rule, login *Login) *access.RuleSet {
	var resolved []access.NameRule[set]
	compiled := &pathRules{}
	for _, r := range rules {
		if r.isTemplate() {
			path, ok, escapes := r.resolve(login)
			if !ok {
				continue
			}
			// Vault would read a wildcard in a value as one, so the client could choose its own rules. With
			// further segments, it could make a rule more specific than one that denies.
			if escapes || addsWildcard(r.plain(), path) || !r.Prefix && strings.HasSuffix(path, "*") {
				return access.CompileNameRanges(nil, nil)
			}
			r.Path = path
		}
		p := &pattern{text: r.Path, prefix: r.Prefix, value: setOf(r.Capabilities)}
		compiled.patterns = append(compiled.patterns, p.analyze())
		resolved = append(resolved, access.NameRule[set]{Name: p.text, Prefix: p.prefix, Value: p.value})
	}
	return compiled.compile(func() []access.NameRange { return rangesOf(resolved) })
}

// addsWildcard reports whether the values of the parameters of a path change how its plus signs are read.
func addsWildcard(plain, resolved string) bool {
	return countWildcards(resolved) != countWildcards(plain) || hasSegmentWildcard(resolved) != hasSegmentWildcard(plain) ||
		strings.Contains(resolved, "+*")
}

// Bound returns permissions that include what the rules allow for any login.
func Bound(rules []Rule) *access.RuleSet {
	bound := &pathRules{}
	for i := range rules {
		bound.patterns = append(bound.patterns, patternOf(&rules[i]))
	}
	return bound.compile(func() []access.NameRange { return boundRanges(rules) })
}

func boundRanges(rules []Rule) (ranges []access.NameRange) {
	var fixed []access.NameRule[set]
	for _, r := range rules {
		named := access.NameRule[set]{Name: r.literal(), Prefix: r.Prefix || r.isTemplate(), Value: setOf(r.Capabilities)}
		if r.isTemplate() {
			ranges = append(ranges, rangesOf([]access.NameRule[set]{named})...)
		} else {
			fixed = append(fixed, named)
		}
	}
	return append(ranges, rangesOf(fixed)...)
}

// Uncovered returns permissions that include what a token can gain from other policies when the rules of one
// policy change from before to after. A rule that goes away no longer hides less specific ones.
func Uncovered(before, after, others []Rule) *access.RuleSet {
	removed, uncovered := removedRules(before, after), &pathRules{uncovers: true}
	for i, r := range slices.Concat(removed, others) {
		p := patternOf(&r)
		p.removed = i < len(removed)
		uncovered.patterns = append(uncovered.patterns, p)
	}
	return uncovered.compile(func() []access.NameRange { return uncoveredRanges(removed, others) })
}

// removedRules returns the paths that no longer have a rule, or no longer one that denies.
func removedRules(before, after []Rule) (removed []Rule) {
	type key struct {
		path   string
		prefix bool
	}
	was, is := map[key]set{}, map[key]set{}
	for _, r := range before {
		was[key{r.Path, r.Prefix}] |= setOf(r.Capabilities)
	}
	for _, r := range after {
		is[key{r.Path, r.Prefix}] |= setOf(r.Capabilities)
	}
	for k, old := range was {
		if now, kept := is[k]; !kept || old&denied != 0 && now&denied == 0 {
			removed = append(removed, Rule{Path: k.path, Prefix: k.prefix})
		}
	}
	return removed
}

func uncoveredRanges(removed, others []Rule) (ranges []access.NameRange) {
	granted := map[string]set{} // by the literal start of the paths
	for _, r := range others {
		if s := setOf(r.Capabilities); s&denied == 0 {
			granted[r.literal()] |= s
		}
	}
	starts, known := slices.Sorted(maps.Keys(granted)), map[string]set{}
	below := func(prefix string) set {
		if _, ok := known[prefix]; !ok {
			known[prefix] = 0
			for i, _ := slices.BinarySearch(starts, prefix); i < len(starts) && strings.HasPrefix(starts[i], prefix); i++ {
				known[prefix] |= granted[starts[i]]
			}
		}
		return known[prefix]
	}
	for _, r := range removed {
		gained := access.NameRule[set]{Name: r.literal(), Prefix: r.Prefix || r.isTemplate()}
		for n := range len(gained.Name) + 1 {
			gained.Value |= granted[gained.Name[:n]]
		}
		gained.Value |= granted[gained.Name+"/"] // for a list
		if r.isTemplate() {                      // it can have hidden any rule that starts like it
			gained.Value |= below(gained.Name)
		} else if r.Prefix { // it has decided the lists of the folders of more specific rules
			gained.Value |= below(gained.Name) & forList
		}
		ranges = append(ranges, rangesOf([]access.NameRule[set]{gained})...)
	}
	return ranges
}

func rangesOf(rules []access.NameRule[set]) (ranges []access.NameRange) {
	spans, lists := access.MostSpecific(rules, union), forLists(rules)
	for i, capability := range Capabilities {
		of := spans
		switch capability {
		case "list":
			of = access.MostSpecific(lists, union)
		case "sudo": // it accompanies lists as well as other requests
			others := slices.DeleteFunc(slices.Clone(rules), func(r access.NameRule[set]) bool { return r.Prefix })
			of = access.MostSpecific(append(others, lists...), union)
		}
		all := access.VaultName(capability, "")
		for _, s := range of {
			if !s.Value.has(i) {
				continue
			}
			r := access.NameRange{Kind: access.KindVaultPath, Verbs: []access.Verb{access.VerbUse}, From: all + s.From, To: all + s.To}
			if s.To == "" {
				r.To = record.PrefixEnd(all)
			}
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// forLists returns the rules for a list, whose path ends with a slash. Vault tries the exact rules with and
// without that slash, then the prefixes without it, and only then with it.
func forLists(rules []access.NameRule[set]) (out []access.NameRule[set]) {
	exact, prefixes := map[string]bool{}, map[string]set{}
	for _, r := range rules {
		if r.Prefix {
			prefixes[r.Name] |= r.Value
		} else {
			exact[r.Name] = true
		}
	}
	for _, r := range rules {
		folder, hasSlash := strings.CutSuffix(r.Name, "/")
		switch {
		case r.Prefix || hasSlash:
			out = append(out, r)
		case !exact[r.Name+"/"]:
			out = append(out, access.NameRule[set]{Name: r.Name + "/", Value: r.Value})
		}
		for n := len(folder); r.Prefix && hasSlash && !exact[folder] && !exact[r.Name] && n >= 0; n-- {
			if outer, ok := prefixes[folder[:n]]; ok {
				out = append(out, access.NameRule[set]{Name: r.Name, Value: outer})
				break
			}
		}
	}
	return out
}
