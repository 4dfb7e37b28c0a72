package vault

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/api/vault/vaultpolicy"
	"supercluster/registry/access"
)

// maxDifferences limits the examples in a list of an Access.
const maxDifferences = 20

// Access compares what the logins of a role can do here and in Vault.
type Access struct {
	// Gains has examples of what they can do only here, and Losses of what they can do only in Vault.
	Gains  []Difference `json:"gains"`
	Losses []Difference `json:"losses"`
	// Unverified says what the comparison could not read.
	Unverified []string `json:"unverified"`
	// adapted has the entries of Unverified for settings of a login method that an import leaves as they are.
	adapted []string
	// Disabled is true if nobody can log in with the role here.
	Disabled bool `json:"disabled"`
}

// Difference is an example of a request that only one side allows.
type Difference struct {
	Capability string `json:"capability"`
	// Path is that of the side that allows the request.
	Path string `json:"path"`
	// Cause names the policy, group, entity or setting that makes the difference.
	Cause string `json:"cause"`
}

func newAccess() *Access {
	return &Access{Gains: []Difference{}, Losses: []Difference{}, Unverified: []string{}}
}

func (d Difference) String() string {
	return fmt.Sprintf("%s on %s (%s)", d.Capability, d.Path, d.Cause)
}

// addDifference keeps one example for each cause. It prefers reading, which users recognize most easily.
func addDifference(all *[]Difference, d Difference) {
	switch i := slices.IndexFunc(*all, func(other Difference) bool { return other.Cause == d.Cause }); {
	case i < 0 && len(*all) < maxDifferences:
		*all = append(*all, d)
	case i >= 0 && (*all)[i].Capability != capRead && d.Capability == capRead:
		(*all)[i] = d
	}
}

func listDifferences(all []Difference) string {
	texts := make([]string, len(all))
	for i, d := range all {
		texts[i] = d.String()
	}
	return strings.Join(texts, ", ")
}

// policy is the text of a policy on one side, parsed.
type policy struct {
	// rules is how Vault reads it, and compiled how the server here does.
	rules    []rule
	compiled []vaultpolicy.Rule
	// unknown is set if it could not be read.
	unknown bool
}

func parsePolicy(name string, s settings) policy {
	rules, err := parseRules(name, s.text(keyPolicy))
	compiled, _ := vaultpolicy.Parse(s.text(keyPolicy)) // the server does not store a policy that it rejects
	return policy{rules: rules, compiled: compiled, unknown: err != nil}
}

// comparison decides requests for both sides. It sends none.
type comparison struct {
	layout
	identities
	// inVault has the policies of Vault by name.
	inVault map[string]policy
	// removed has the keys and secrets here that Vault no longer has, at their paths here.
	removed []entry
	// gainable and losable have the probes of the imported secrets and keys.
	gainable, losable probeIndex
	// indexedOnly leaves out the names that do not exist yet.
	indexedOnly bool
	// before, if set, has earlier policies here. What they allow is no gain.
	before map[string]policy
}

// index prepares the probes. rules has those of all policies of both sides.
func (c *comparison) index(entries []entry, rules []rule) {
	for _, m := range c.adopting() { // its folder tells names apart, like a rule
		rules = append(rules, rule{path: m.folder()})
	}
	var all []probe
	for _, e := range representatives(entries, rules) {
		all = append(all, c.probes(e)...)
	}
	c.losable = newProbeIndex(all, func(p probe) request { return p.inVault })
	for _, e := range representatives(c.removed, rules) {
		all = append(all, removedProbes(e)...)
	}
	c.gainable = newProbeIndex(all, func(p probe) request { return p.here })
}

func principalWith(rules []vaultpolicy.Rule, login *vaultpolicy.Login) *access.Principal {
	return &access.Principal{Rights: access.NewRights([]access.Source{{Tenant: exampleName, Rules: vaultpolicy.Compile(rules, login)}})}
}

func allows(p *access.Principal, r request) bool {
	return p.Allows(access.Request{
		Verb: access.VerbUse, Kind: access.KindVaultPath, Tenant: exampleName, Namespace: exampleName,
		Name: access.VaultName(r.capability, r.path),
	})
}

// compare compares a role of Vault with a copy of it, given the policies here.
func (c *comparison) compare(r *role, copied settings, policies map[string]policy) *Access {
	a := newAccess()
	a.Unverified = append(append(a.Unverified, c.unverified...), r.method.unverified...)
	var here policy
	for _, name := range copied.policies() {
		here.rules, here.compiled = append(here.rules, policies[name].rules...), append(here.compiled, policies[name].compiled...)
	}
	seen, anyTemplate := map[string]bool{}, slices.ContainsFunc(here.rules, func(r rule) bool { return r.isTemplate() })
	for _, l := range c.logins(r) {
		for _, d := range c.secondFactors(r.method, l) {
			addDifference(&a.Gains, d)
		}
		holders := l.holders()
		var rules []rule
		for _, name := range r.wanted.policies() {
			holders[name] = ""
		}
		for _, name := range slices.Sorted(maps.Keys(holders)) {
			text := fmt.Sprintf("cannot read the policy %q in Vault", name)
			rules = append(rules, c.inVault[name].rules...)
			if c.inVault[name].unknown && !slices.Contains(a.Unverified, text) {
				a.Unverified = append(a.Unverified, text)
			}
		}
		// Without templates, logins with the same policies are alike.
		key := fmt.Sprint(holders)
		templated := slices.ContainsFunc(rules, func(r rule) bool { return r.isTemplate() })
		anyTemplate = anyTemplate || templated
		if templated || l.entity.Disabled || !seen[key] {
			seen[key] = seen[key] || !l.entity.Disabled
			c.compareLogin(a, r, l, rules, here, holders)
		}
	}
	if id := r.wanted.text(keyRoleID); anyTemplate && id != "" { // a template can put this credential into a path
		for _, all := range [][]Difference{a.Gains, a.Losses} {
			for i := range all {
				all[i].Path = strings.ReplaceAll(all[i].Path, id, "ROLE_ID")
			}
		}
	}
	return a
}

// compareLogin adds the differences for one login. holders has its policies in Vault, with "" for those of the role.
func (c *comparison) compareLogin(a *Access, r *role, l login, rules []rule, here policy, holders map[string]string) {
	if r.method.kind == typeAppRole { // a secret ID can have any metadata
		for _, rule := range slices.Concat(rules, here.rules) {
			for _, m := range template.FindAllStringSubmatch(rule.path, -1) {
				if key, ok := strings.CutPrefix(m[1], "identity.entity.aliases."+l.alias.Accessor+".metadata."); ok {
					l.alias.Metadata[key] = cmp.Or(l.alias.Metadata[key], strings.ToUpper(key))
				}
			}
		}
	}
	inVault := newACL(rules, l.values())
	l.alias.Metadata = maps.Clone(l.alias.Metadata)
	if r.method.kind == typeKubernetes { // only the templates here have it
		l.alias.Metadata["role"] = r.name
	}
	patterns := newACL(here.rules, l.values())
	identity := &vaultpolicy.Login{
		Accessor: l.alias.Accessor, Name: l.alias.Name, Metadata: l.alias.Metadata, Unsigned: r.method.kind == typeAppRole,
	}
	var earlier []vaultpolicy.Rule
	for _, name := range r.wanted.policies() {
		earlier = append(earlier, c.before[name].compiled...)
	}
	principal, before := principalWith(here.compiled, identity), principalWith(earlier, identity)
	decide := func(p probe) (verdict, string) {
		if l.entity.Disabled {
			return verdict{}, fmt.Sprintf("entity %q is disabled in Vault", l.entity.Name)
		}
		if p.refused != "" {
			return verdict{}, p.refused
		}
		v := inVault.decide(p.inVault.capability, p.inVault.path)
		return v, v.cause(holders)
	}
	// The names that exist come first, because they make the better examples.
	var named []probe
	if !c.indexedOnly {
		named = c.probesOf(slices.Concat(inVault, patterns))
	}
	for _, p := range append(c.gainable.within(patterns), named...) {
		if !allows(principal, p.here) || allows(before, p.here) {
			continue
		}
		if v, cause := decide(p); !v.allowed || v.limited {
			addDifference(&a.Gains, Difference{p.here.capability, p.here.path, cause})
		}
	}
	for _, p := range append(c.losable.within(inVault), named...) {
		if v, cause := decide(p); v.allowed && !p.extra && !allows(principal, p.here) {
			addDifference(&a.Losses, Difference{p.inVault.capability, p.inVault.path, cause})
		}
	}
}

// cause names what is responsible for a verdict, and prefers the role's own policies.
func (v verdict) cause(holders map[string]string) string {
	if len(v.policies) == 0 {
		return "no rule allows it in Vault"
	}
	name := slices.MinFunc(v.policies, func(a, b string) int { return cmp.Compare(holders[a], holders[b]) })
	text := fmt.Sprintf("policy %q", name)
	if holders[name] != "" {
		text += " of " + holders[name]
	}
	switch {
	case v.limited:
		return text + " limits it in Vault"
	case v.allowed:
		return text + " allows it in Vault"
	}
	return text + " denies it in Vault"
}
