package acl

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// maxCombined limits the text of the policies of one token together. Beyond it, the token has no permissions.
const maxCombined = 8 * consulacl.MaxRules

// regionSeparator follows the Rules of a grant that is evaluated for another region, and precedes its name. JSON never has it.
const regionSeparator = "\x00"

// InRegion returns a caller as it acts on the data of a region. In another region, a Consul token has only what the
// rules for both regions allow, because a policy or an identity can be limited to some datacenters.
func InRegion(service *logins.Service, p *access.Principal, region *registry.RegionView) *access.Principal {
	if !p.Credential.Granted || region.IsLocal() {
		return p
	}
	there := *p
	there.Rights = access.NewRights(nil)
	if realm, t, ok := service.GrantOf(p); ok && !staysLocal(realm, t) {
		g := t.GetGrant()
		rules := slices.Concat(g.GetRules(), []byte(regionSeparator+region.Name))
		there.Rights = service.Evaluate(realm, &pb.StoredGrant{Policies: g.GetPolicies(), Roles: g.GetRoles(), Rules: rules}).Rights
	}
	return &there
}

// compile is the logins.Compiler. Value is the error that leaves a token without permissions, if there is one.
func (a *api) compile(realm *logins.Realm, g *pb.StoredGrant) logins.Compiled {
	own, other, elsewhere := bytes.Cut(g.GetRules(), []byte(regionSeparator))
	l, err := linksOf(&pb.StoredGrant{Policies: g.GetPolicies(), Roles: g.GetRoles(), Rules: own})
	if err != nil {
		return logins.Compiled{Value: err}
	}
	v := a.Views.View()
	rules, err := rulesOf(realm, l, v.IsLocalRegion)
	if err != nil || len(rules) == 0 {
		return logins.Compiled{Value: err}
	}
	if !elsewhere {
		return logins.Compiled{Sources: sources(realm.Name, consulacl.Compile(rules))}
	}
	there, err := rulesOf(realm, l, func(name string) bool {
		region, known := v.RegionNamed(name)
		return known && region.Name == string(other)
	})
	return logins.Compiled{Sources: sources(realm.Name, consulacl.CompileBoth(rules, there)), Value: err}
}

func sources(in registry.NamespaceKey, rules *access.RuleSet) []access.Source {
	return []access.Source{{Tenant: in.Tenant, Namespaces: []string{in.Namespace}, Binding: "consul-token", Role: "consul-policies", Rules: rules}}
}

// expand returns the roles of some links, and the policies of both.
func expand(realm *logins.Realm, l links) (linkedRoles []*role, linkedPolicies []*policy, _ error) {
	linked := slices.Clone(l.Policies)
	for _, to := range l.Roles {
		if r, err := load[role](realm, roles, to.ID); err != nil {
			return nil, nil, err
		} else if r != nil {
			linkedRoles, linked = append(linkedRoles, r), append(linked, r.Policies...)
		}
	}
	slices.SortFunc(linked, func(a, b link) int { return strings.Compare(a.ID, b.ID) })
	size := 0
	for _, to := range slices.Compact(linked) {
		if p, err := load[policy](realm, policies, to.ID); err != nil {
			return nil, nil, err
		} else if p != nil {
			linkedPolicies, size = append(linkedPolicies, p), size+len(p.Rules)
		}
		if size > maxCombined {
			return nil, nil, invalid("The policies of a token or role can have at most %s of rules together", fault.Size(maxCombined))
		}
	}
	return linkedRoles, linkedPolicies, nil
}

// rulesOf returns the rules that apply in the region whose names isRegion accepts.
func rulesOf(realm *logins.Realm, l links, isRegion func(string) bool) (rules []consulacl.Rule, _ error) {
	linkedRoles, linkedPolicies, err := expand(realm, l)
	if err != nil {
		return nil, err
	}
	here := func(datacenters []string) bool {
		return len(datacenters) == 0 || slices.ContainsFunc(datacenters, isRegion)
	}
	for _, p := range linkedPolicies {
		if !here(p.Datacenters) {
			continue
		}
		parsed, err := consulacl.Parse(p.Rules)
		if err != nil {
			return nil, err
		}
		rules = append(rules, parsed.Rules...)
	}
	templates := l.templates()
	for _, r := range linkedRoles {
		templates = append(templates, r.templates()...)
	}
	for _, t := range templates {
		if here(t.Datacenters) {
			own, _ := consulacl.Template(t.TemplateName, t.TemplateVariables.name())
			rules = append(rules, own...)
		}
	}
	return settingsOf(realm).apply(rules), nil
}

// review fails unless the caller has all permissions of some rules.
func review(r *endpoint.Request, what string, rules *access.RuleSet) error {
	return reviewSources(r, what, sources(r.Namespace, rules))
}

// author returns the caller as it may give permissions to tokens. The rules for intentions have an effect only for a Consul
// token, so another caller has them if it has the native permissions on all intentions.
func author(r *endpoint.Request) *access.Principal {
	if endpoint.OwnsToken(r.Caller, r.Namespace) || r.Caller.Current().Administers(r.Namespace.Tenant) {
		return r.Caller.Current()
	}
	all := access.NameRange{Kind: access.KindConsulACL, From: consulacl.IntentionNames, To: record.PrefixEnd(consulacl.IntentionNames)}
	if r.Caller.Current().Allows(onIntentions(r, access.VerbList)) {
		all.Verbs = append(all.Verbs, access.VerbGet, access.VerbList, access.VerbWatch)
	}
	if r.Caller.Current().Allows(onIntentions(r, access.VerbPut)) {
		all.Verbs = append(all.Verbs, access.VerbCreate, access.VerbPut, access.VerbDelete)
	}
	return new(r.Extended(all))
}

func onIntentions(r *endpoint.Request, verb access.Verb) access.Request {
	need := r.Permission(verb, record.KindIntention, "")
	need.Match = access.MatchPrefix
	return need
}

// reviewSources is review for compiled rules.
func reviewSources(r *endpoint.Request, what string, after []access.Source) error {
	if r.Caller.Current().Administers(r.Namespace.Tenant) {
		return nil
	}
	if !endpoint.OwnsToken(r.Caller, r.Namespace) { // its role may cover all names of the kind consul-acl
		holder, implied := access.Principal{Rights: access.NewRights(after)}, access.NameRange{Kind: record.KindIntention}
		for _, verbs := range [][2]access.Verb{
			{access.VerbGet, access.VerbList}, {access.VerbPut, access.VerbPut}, {access.VerbDelete, access.VerbDelete},
		} {
			names := holder.Permissions(verbs[0], access.KindConsulACL, r.Namespace.Tenant, r.Namespace.Namespace)
			if slices.ContainsFunc(names, func(p access.Request) bool { return strings.HasPrefix(p.Name, consulacl.IntentionNames) }) {
				implied.Verbs = append(implied.Verbs, verbs[1])
			}
		}
		after = slices.Concat(after, sources(r.Namespace, access.CompileNameRanges(nil, []access.NameRange{implied})))
	}
	return logins.Review(author(r), what, after, nil)
}

// reviewGrant fails unless the caller has all permissions of a token with a grant.
func (a *api) reviewGrant(r *endpoint.Request, realm *logins.Realm, what string, g *pb.StoredGrant) error {
	evaluated := a.Logins.Evaluate(realm, g)
	if err, failed := evaluated.Value.(error); failed {
		return err
	}
	return reviewSources(r, what, evaluated.Sources)
}

// managementRules has every permission that a token can get.
var managementRules = sync.OnceValue(func() *access.RuleSet {
	parsed, _ := consulacl.Parse(builtinPolicy(managementPolicy).Rules) // the text is constant
	return consulacl.Compile(parsed.Rules)
})

// requireManagement fails unless the caller has all permissions of global-management.
func requireManagement(r *endpoint.Request, what string) error {
	if missing, lacks := author(r).Lacks(managementRules(), r.Namespace.Tenant, r.Namespace.Namespace); lacks {
		return fault.Deny(r.Caller.Principal.Name,
			"%s can give tokens any permission, so it requires those of global-management; missing permission: %s", what, missing)
	}
	return nil
}
