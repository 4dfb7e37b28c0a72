package acl

import (
	"context"
	"iter"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Inventory is the inventory.Source of the ACLs.
type Inventory struct{ Logins *logins.Service }

// ToList implements inventory.Source.
func (Inventory) ToList() inventory.Needs {
	return inventory.Needs{{Verb: access.VerbGet, Kind: access.KindConsulACL, Name: consulacl.NameACL}}
}

// ToRevoke implements inventory.Source.
func (Inventory) ToRevoke(string) inventory.Needs {
	return inventory.Needs{{Verb: access.VerbDelete, Kind: access.KindConsulACL, Name: consulacl.NameACL}}
}

// Credentials implements inventory.Source. The name of a token is its AccessorID.
func (i Inventory) Credentials(in registry.NamespaceKey, after string) iter.Seq2[string, *pb.Token] {
	return i.Logins.Realm(logins.Consul, in).Describe(after, tokenDescriber())
}

// Revoke implements inventory.Source.
func (i Inventory) Revoke(ctx context.Context, c *core.Caller, in registry.NamespaceKey, id string) (*pb.Token, record.Result, error) {
	if id = strings.ToLower(id); id == anonymousAccessor || id == rbac.AccessorFor(AnonymousSecret) {
		return nil, record.Result{}, fault.New(fault.Invalid, "the anonymous token cannot be revoked").
			WithHint("remove its policies and roles with `consul acl token update`")
	}
	return i.Logins.Revoke(ctx, c, logins.Consul, in, id, tokenDescriber())
}

// tokenDescriber returns a function for the tokens of one realm, which decodes each policy and role once.
func tokenDescriber() logins.Describer {
	names := map[string]string{}
	return func(realm *logins.Realm, t *rbac.Token, out *pb.Token) {
		l, _ := linksOf(t.GetGrant()) // a damaged token can still be revoked
		l.nameWith(func(f folder, id string) string {
			if _, known := names[f.object(id)]; !known {
				names[f.object(id)] = nameOf(realm, f, id)
			}
			return names[f.object(id)]
		})
		out.Name, out.Policies = t.Alias(), l.labels()
	}
}

// labels returns the names of the policies, and those of the roles and identities after their types.
func (l *links) labels() (all []string) {
	for _, p := range l.Policies {
		all = append(all, p.Name)
	}
	for _, r := range l.Roles {
		all = append(all, "role:"+r.Name)
	}
	for _, t := range l.templates() {
		all = append(all, strings.TrimSuffix(strings.TrimPrefix(t.TemplateName, "builtin/")+":"+t.TemplateVariables.name(), ":"))
	}
	return all
}

// Objects implements inventory.Source.
func (i Inventory) Objects(_ context.Context, q inventory.Query) (all []*pb.AccessObject, _ error) {
	if !i.ToList().AllowedTo(q.Caller, q.In) {
		return nil, nil
	}
	realm := i.Logins.Realm(logins.Consul, q.In)
	add := func(kind, name string, summary ...string) {
		if q.Matches(name) {
			summary = slices.DeleteFunc(summary, func(part string) bool { return part == "" })
			all = append(all, &pb.AccessObject{Type: kind, Name: name, Summary: strings.Join(summary, ": ")})
		}
	}
	for _, p := range builtinPolicies() {
		add(inventory.Policy, p.Name, p.Description)
	}
	for f, kind := range map[folder]string{policies: inventory.Policy, roles: inventory.Role} {
		for name := range realm.Names(f.index("")) {
			if !q.Matches(name) {
				continue
			}
			object, _ := logins.Load[role](realm, f.object(f.idOf(realm, name))) // a policy is read without its rules
			if object == nil {                                                   // a damaged object is listed by its name
				object = &role{named: named{Name: name}}
			}
			object.name(realm)
			add(kind, object.Name, object.Description, strings.Join(object.labels(), ", "))
		}
	}
	for name := range realm.Names(methods.object("")) {
		m, _ := logins.Load[struct{ Name, Type, Description string }](realm, methods.object(name))
		if m == nil {
			add(inventory.LoginMethod, name)
		} else {
			add(inventory.LoginMethod, m.Name, m.Type, m.Description)
		}
	}
	return all, nil
}
