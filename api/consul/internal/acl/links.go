package acl

import (
	"encoding/json"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/lazy"
)

// maxLinks limits the policies, roles and identities of a token or a role, which bounds the work to compile it.
const maxLinks = 256

var identityName = lazy.Regexp(`^[a-z0-9]([a-z0-9_-]{0,254}[a-z0-9])?$`)

// link refers to a policy or a role. It is stored without the name.
type link struct{ ID, Name string }

type serviceIdentity struct {
	ServiceName string
	Datacenters []string `json:",omitempty"`
}

type nodeIdentity struct{ NodeName, Datacenter string }

type templateVariables struct{ Name string }

type templatedPolicy struct {
	TemplateID        string `json:",omitempty"`
	TemplateName      string
	TemplateVariables *templateVariables `json:",omitempty"`
	Datacenters       []string           `json:",omitempty"`
}

func (v *templateVariables) name() string {
	if v == nil {
		return ""
	}
	return v.Name
}

// identities are the sources of rules that need no object. They are the Rules of a grant.
type identities struct {
	ServiceIdentities []serviceIdentity `json:",omitempty"`
	NodeIdentities    []nodeIdentity    `json:",omitempty"`
	TemplatedPolicies []templatedPolicy `json:",omitempty"`
}

// templates returns all identities as templated policies.
func (i identities) templates() []templatedPolicy {
	all := slices.Clone(i.TemplatedPolicies)
	for _, s := range i.ServiceIdentities {
		all = append(all, templatedPolicy{TemplateName: consulacl.ServiceTemplate, TemplateVariables: &templateVariables{s.ServiceName}, Datacenters: s.Datacenters})
	}
	for _, n := range i.NodeIdentities {
		all = append(all, templatedPolicy{TemplateName: consulacl.NodeTemplate, TemplateVariables: &templateVariables{n.NodeName}, Datacenters: []string{n.Datacenter}})
	}
	return all
}

func (t templatedPolicy) validate() error {
	switch rules, named := consulacl.Template(t.TemplateName, ""); {
	case rules == nil:
		return invalid("There is no templated policy %.64q", t.TemplateName)
	case named && !identityName().MatchString(t.TemplateVariables.name()):
		return invalid("The name %.64q for %s is invalid: use lowercase letters, digits, - and _", t.TemplateVariables.name(), t.TemplateName)
	case slices.Contains(t.Datacenters, ""):
		return invalid("The identity %q is missing its datacenter", t.TemplateVariables.name())
	}
	return nil
}

// links are what gives a token or a role its rules.
type links struct {
	Policies []link `json:",omitempty"`
	Roles    []link `json:",omitempty"`
	identities
}

func (l *links) size() int { return len(l.Policies) + len(l.Roles) + len(l.templates()) }

func hasLink(list []link, id string) bool {
	return slices.ContainsFunc(list, func(l link) bool { return strings.EqualFold(l.ID, id) })
}

// resolve validates the links of a request, and leaves each policy and role once, with only its ID.
func (l *links) resolve(realm *logins.Realm) (err error) {
	if l.size() > maxLinks {
		return invalid("A token or role can have at most %d policies, roles and identities", maxLinks)
	}
	for _, t := range l.templates() {
		if err := t.validate(); err != nil {
			return err
		}
	}
	if l.Policies, err = resolveLinks(realm, policies, l.Policies); err == nil {
		l.Roles, err = resolveLinks(realm, roles, l.Roles)
	}
	return err
}

func resolveLinks(realm *logins.Realm, f folder, given []link) (resolved []link, _ error) {
	for _, l := range given {
		id := strings.ToLower(l.ID)
		if id == "" {
			if id = f.idOf(realm, l.Name); id == "" {
				return nil, invalid("No such ACL %s with name %.256q", f, l.Name)
			}
		} else if nameOf(realm, f, id) == "" {
			return nil, invalid("No such ACL %s with ID %.64q", f, l.ID)
		}
		if !hasLink(resolved, id) {
			resolved = append(resolved, link{ID: id})
		}
	}
	return resolved, nil
}

// nameOf returns the name of a policy or a role, or "" if it does not exist.
func nameOf(realm *logins.Realm, f folder, id string) string {
	if p := builtinPolicy(id); p != nil && f == policies {
		return p.Name
	}
	if object, err := logins.Load[struct{ Name string }](realm, f.object(id)); err == nil && object != nil {
		return object.Name
	}
	return ""
}

// name gives stored links their names, and drops those to deleted objects.
func (l *links) name(realm *logins.Realm) {
	l.nameWith(func(f folder, id string) string { return nameOf(realm, f, id) })
}

func (l *links) nameWith(lookup func(folder, string) string) {
	complete := func(f folder, stored []link) (current []link) {
		for _, s := range stored {
			if s.Name = lookup(f, s.ID); s.Name != "" {
				current = append(current, s)
			}
		}
		return current
	}
	l.Policies, l.Roles = complete(policies, l.Policies), complete(roles, l.Roles)
}

// grant returns resolved links in the form in which a token has them.
func (l *links) grant() *pb.StoredGrant {
	g := &pb.StoredGrant{}
	for _, p := range l.Policies {
		g.Policies = append(g.Policies, p.ID)
	}
	for _, r := range l.Roles {
		g.Roles = append(g.Roles, r.ID)
	}
	g.Rules, _ = json.Marshal(l.identities) // it has only strings
	return g
}

// linksOf is the inverse of links.grant.
func linksOf(g *pb.StoredGrant) (l links, err error) {
	for _, id := range g.GetPolicies() {
		l.Policies = append(l.Policies, link{ID: id})
	}
	for _, id := range g.GetRoles() {
		l.Roles = append(l.Roles, link{ID: id})
	}
	if len(g.GetRules()) > 0 {
		err = json.Unmarshal(g.GetRules(), &l.identities)
	}
	return l, err
}
