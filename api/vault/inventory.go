package vault

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/failover"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Inventory returns the tokens, mounts, login methods, roles and policies for the native API. engines is Handler.EnginesOf.
func Inventory(service *logins.Service, engines func(registry.NamespaceKey) (*vaultengines.Engines, error)) inventory.Source {
	return source{service, engines}
}

type source struct {
	logins  *logins.Service
	engines func(registry.NamespaceKey) (*vaultengines.Engines, error)
}

func onPath(capability, path string) access.Request {
	return access.Request{Verb: access.VerbUse, Kind: access.KindVaultPath, Name: access.VaultName(capability, path)}
}

func (source) ToList() inventory.Needs {
	const accessors = "auth/token/accessors/"
	return inventory.Needs{onPath(capList, accessors), onPath(capSudo, accessors), onPath(capUpdate, "auth/token/lookup-accessor")}
}

func (source) ToRevoke(string) inventory.Needs {
	return inventory.Needs{onPath(capUpdate, "auth/token/revoke-accessor")}
}

func (s source) Credentials(in registry.NamespaceKey, after string) iter.Seq2[string, *pb.Token] {
	parts := s.logins.Parts(s.logins.Realm(logins.Vault, in))
	if len(parts) == 1 {
		return parts[0].Describe(after, completeToken)
	}
	return func(yield func(string, *pb.Token) bool) {
		regional := maps.Collect(parts[1].Describe(after, completeToken))
		names := slices.Sorted(maps.Keys(regional))
		for name, t := range parts[0].Describe(after, completeToken) {
			for ; len(names) > 0 && names[0] < name; names = names[1:] {
				if !yield(names[0], regional[names[0]]) {
					return
				}
			}
			if !yield(name, t) {
				return
			}
		}
		for _, name := range names {
			if !yield(name, regional[name]) {
				return
			}
		}
	}
}

func (s source) Revoke(ctx context.Context, c *core.Caller, in registry.NamespaceKey, id string) (*pb.Token, record.Result, error) {
	return s.logins.Revoke(ctx, c, logins.Vault, in, id, completeToken)
}

func completeToken(r *logins.Realm, t *rbac.Token, out *pb.Token) {
	out.Policies, out.Description = (&authCall{realm: r}).policiesOf(t), "token"
	if d, err := decodeDetails[tokenDetails](t); err == nil { // a damaged token can still be revoked
		out.Description = d.kind() + " token from " + d.Path
	}
	if parent := t.GetGrant().GetParent(); parent != "" {
		out.Description += ", child of " + parent
	}
}

// objectList collects the result of a query.
type objectList struct {
	inventory.Query
	all []*pb.AccessObject
}

func (l *objectList) can(capability, path string) bool {
	return inventory.Needs{onPath(capability, path)}.AllowedTo(l.Caller, l.In)
}

func (l *objectList) add(kind, name string, summary ...string) {
	if l.Matches(name) {
		summary = slices.DeleteFunc(summary, func(part string) bool { return part == "" })
		l.all = append(l.all, &pb.AccessObject{Type: kind, Name: name, Summary: strings.Join(summary, ": ")})
	}
}

func (s source) Objects(ctx context.Context, q inventory.Query) ([]*pb.AccessObject, error) {
	if !(inventory.Needs{onPath(capRead, "").ForAnyName()}).AllowedTo(q.Caller, q.In) {
		return nil, nil
	}
	l, realm := &objectList{Query: q}, s.logins.Realm(logins.Vault, q.In)
	if failover.Refused(realm.Err()) { // only the members of its group have the namespace's objects
		return nil, nil
	}
	if l.can(capList, "sys/policies/acl/") {
		for _, name := range policyNames(realm) {
			l.add(inventory.Policy, name)
		}
	}
	if err := l.addMethods(realm); err != nil {
		return nil, err
	}
	engines, err := s.engines(q.In)
	if err != nil {
		return nil, err
	}
	space, err := engines.Local(ctx, q.In)
	if err != nil {
		return nil, err
	}
	for _, m := range space.Mounts {
		if err := l.addMount(ctx, space, m); err != nil {
			return nil, err
		}
	}
	return l.all, nil
}

func (l *objectList) addMethods(realm *logins.Realm) error {
	for _, path := range slices.Compact(slices.Sorted(slices.Values(append(slices.Collect(realm.Names(methodPrefix)), typeToken)))) {
		m, err := loadMethod(realm, path)
		if err != nil {
			return err
		}
		if l.can(capRead, "sys/auth") {
			l.add(inventory.LoginMethod, methodPrefix+path+"/", m.Type, m.Description)
		}
		folder := methodPrefix + path + "/role/"
		if !l.can(capList, folder) {
			continue
		}
		for name := range realm.Names(m.roleObject("")) {
			summary := ""
			if l.Matches(folder+name) && l.can(capRead, folder+name) {
				if role, _ := loadRole(realm, m, name); role != nil { // a damaged role is listed by its name
					summary = "policies " + strings.Join(role.Token.granted(), ", ")
				}
			}
			l.add(inventory.Role, folder+name, summary)
		}
	}
	return nil
}

func (l *objectList) addMount(ctx context.Context, space *vaultengines.Space, m *vaultengines.Mount) error {
	engine := m.Type
	if m.Type == vaultengines.KV {
		engine += " version " + strconv.Itoa(m.Version)
	}
	if l.can(capRead, "sys/mounts") {
		l.add(inventory.Mount, m.Path, engine, m.Description)
	}
	if m.Type != vaultengines.Database {
		return nil
	}
	for folder, list := range map[string]func(context.Context, *vaultengines.Mount) ([]string, error){
		m.Path + "roles/": space.Roles, m.Path + "static-roles/": space.StaticRoles,
	} {
		if !l.can(capList, folder) {
			continue
		}
		names, err := list(ctx, m)
		if err != nil {
			return err
		}
		for _, name := range names {
			l.add(inventory.Role, folder+name, "database role")
		}
	}
	return nil
}
