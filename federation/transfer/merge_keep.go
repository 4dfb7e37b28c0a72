package transfer

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// This file decides which copies a withdrawal leaves.

// A withdrawal has these stages. A record comes before those that it depends on, so whatever refers to a copy in its turn is to stay.
const (
	stageCredentials = iota
	stageDependents
	stageProviders
	stagePolicies
	// stageParts has the records that mean nothing without another.
	stageParts
	// lastStage has those that apply to a whole API.
	lastStage
)

func (m *merging) stageOf(id ID) int {
	under := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(id.Name, prefix) })
	}
	switch setting := id.Kind == record.KindSetting; {
	case id == tableID, id == consulSettingsID, id == methodID(tokenMethod):
		return lastStage
	case id.Kind == record.KindToken, id.Kind == record.KindVaultEngine && under("lease/"):
		return stageCredentials
	case id.Kind == record.KindSecretValue, isSealedSetting(id), isRoleID(id),
		setting && under(consulRealm+"policy-name/", consulRealm+"role-name/"):
		return stageParts
	case id.Kind == record.KindSecret && m.after.IsAdminSecret(id.Name),
		setting && under(vaultRealm+"policy/", consulRealm+"policy/", etcdSettings+"role/"):
		return stagePolicies
	case id.Kind == record.KindVaultEngine && !strings.HasPrefix(sortOf(id.Name), "role/"), id == etcdRootUser,
		setting && under(methodPrefix, consulRealm+"role/", consulRealm+"auth-method/"):
		return stageProviders
	}
	return stageDependents
}

// ownedBy splits the name of a setting that belongs to a login method of the Vault API.
func ownedBy(id ID) (uuid, rest string) {
	if name, ok := strings.CutPrefix(id.Name, ownedPrefix); ok && id.Kind == record.KindSetting {
		uuid, rest, _ = strings.Cut(name, "/")
	}
	return uuid, rest
}

// isRoleID reports whether a setting has the name of the AppRole with an ID.
func isRoleID(id ID) bool {
	_, rest := ownedBy(id)
	return strings.HasPrefix(rest, "role-id/")
}

// keeps reports whether a copy stays: if it has changed here, or if something that stays may need it. Tokens and leases never stay,
// because the sender may have revoked them.
func (m *merging) keeps(a arrival, rec *record.Record, n needs) bool {
	id := a.id()
	rest, mounted := strings.CutPrefix(id.Name, "mount/")
	mount, _, _ := strings.Cut(rest, "/")
	switch stage := m.stageOf(id); {
	case stage == stageCredentials, id.Kind == record.KindVaultEngine && mounted && !n.Mounts[mount]: // its mount has never arrived
		return false
	case id.Kind == record.KindSecretValue:
		_, exists := m.view.Secret(m.in, secretOf(id.Name).Name)
		return exists || n.Secrets[secretOf(id.Name).Name]
	case stage == stageParts:
		_, exists := m.view.Policy().Setting(m.prefixOf(wholeOf(id, rec.Value)))
		return exists
	case rec.Version != a.Lineage.Version:
		return true
	case id.Kind == record.KindVaultEngine && strings.HasPrefix(sortOf(id.Name), "key/"): // nothing shows whether it has encrypted here
		return true
	case id == etcdRootUser: // what stays must neither lose its protection nor its administrator
		return m.own.EtcdEnabledAt != 0 && (m.own.Keys || n.settings[id.Name] || m.own.EtcdEnabledAt != a.EtcdEnabledAt)
	}
	return id.Kind == record.KindSecret && n.Secrets[id.Name] || id.Kind == record.KindVaultEngine && n.Records[id.Name] ||
		id.Kind == record.KindSetting && n.settings[id.Name]
}

// wholeOf returns the name of the setting of which another is the secret or an index.
func wholeOf(part ID, value []byte) string {
	if isSealedSetting(part) {
		return strings.Replace(part.Name, rbac.SealedPrefix, "", 1)
	}
	var name string
	_ = json.Unmarshal(value, &name) // a damaged index belongs to nothing
	if uuid, _ := ownedBy(part); uuid != "" {
		return ownedPrefix + uuid + "/role/" + name
	}
	folder, _, _ := strings.Cut(part.Name, "-name/")
	return folder + "/" + strings.ToLower(name)
}

// needs is what the records of a space depend on.
type needs struct {
	vaultengines.Needs
	settings map[string]bool
}

func (n needs) add(prefix string, names ...string) {
	for _, name := range names {
		n.settings[prefix+name] = true
	}
}

// needs reads the records that can depend on some copies.
func (m *merging) needs(copies []arrival) (needs, error) {
	n := needs{vaultengines.Needs{Mounts: map[string]bool{}, Records: map[string]bool{}, Secrets: map[string]bool{}}, map[string]bool{}}
	kinds := map[record.Kind]bool{}
	for _, a := range copies {
		if a.Kind == record.KindSetting {
			kinds[record.KindSetting], kinds[record.KindToken] = true, true
		} else if a.Kind != record.KindKV && m.stageOf(a.id()) != stageCredentials {
			kinds[record.KindVaultEngine], kinds[record.KindSecret] = true, true
		}
	}
	for rec, err := range m.records(func(kind record.Kind) bool { return kinds[kind] }) {
		if err != nil {
			return n, err
		}
		id, token, secret := idOf(rec.Key), &pb.StoredToken{}, &pb.Secret{}
		switch {
		case id.Kind == record.KindVaultEngine:
			m.before.AddNeeds(n.Needs, id.Name, rec.Value)
		case id.Kind == record.KindSecret && proto.Unmarshal(rec.Value, secret) == nil:
			m.before.AddSecretNeeds(n.Needs, id.Name, secret)
		case id.Kind == record.KindSetting:
			m.addSettingNeeds(n, id, rec.Value)
		case id.Kind == record.KindToken && proto.Unmarshal(rec.Value, token) == nil:
			if t := m.view.Policy().TokenAt(rec.Key); t == nil || !m.view.Policy().Ended(t, time.Now()) {
				m.addTokenNeeds(n, token.GetGrant())
			}
		}
	}
	return n, nil
}

func (m *merging) addTokenNeeds(n needs, g *pb.StoredGrant) {
	realm := loginSettings + g.GetApi() + "/"
	n.add(realm+"policy/", g.GetPolicies()...)
	n.add(realm+"role/", g.GetRoles()...)
	n.add(realm, "settings", "auth/"+tokenMethod)
	if g.GetOwner() != "" {
		n.add("", idOf(rbac.SettingKey(g.GetOwner())).Name)
	}
	var login struct{ Method, Role string } // a renewal reads the role
	if realm == vaultRealm && json.Unmarshal(g.GetDetails(), &login) == nil && m.own.method(login.Method) != nil {
		n.add(ownedPrefix+m.own.method(login.Method).UUID+"/role/", login.Role)
	}
}

func (m *merging) addSettingNeeds(n needs, id ID, value []byte) {
	for _, realm := range []string{vaultRealm, consulRealm} {
		if strings.HasPrefix(id.Name, realm) && id.Name != realm+"state" && m.stageOf(id) != lastStage {
			n.add(realm, "settings", "auth/"+tokenMethod)
		}
	}
	var object struct {
		Token                          struct{ Policies []string } // of a role of Vault
		Roles                          []string                    // of a user of etcd
		Policies                       []struct{ ID string }       // of a role of Consul
		AuthMethod, BindType, BindName string                      // of a binding rule
	}
	_ = json.Unmarshal(value, &object) // other settings have none of these
	switch uuid, rest := ownedBy(id); {
	case strings.HasPrefix(rest, "role/"):
		n.add(vaultRealm+"policy/", append(object.Token.Policies, "default")...)
		if at := slices.IndexFunc(m.own.Methods, func(method Method) bool { return method.UUID == uuid }); at >= 0 {
			n.add(methodPrefix, m.own.Methods[at].Path)
		}
	case isUser(id):
		n.add(etcdSettings+"role/", object.Roles...)
		if id != etcdRootUser {
			n.add("", etcdRootUser.Name)
		}
	case strings.HasPrefix(id.Name, consulRealm+"role/"):
		for _, link := range object.Policies {
			n.add(consulRealm+"policy/", strings.ToLower(link.ID))
		}
	case strings.HasPrefix(id.Name, consulRealm+"binding-rule/"):
		n.add(consulRealm+"auth-method/", strings.ToLower(object.AuthMethod))
		start, _, variable := strings.Cut(strings.ToLower(object.BindName), "${")
		prefix := m.prefixOf(consulRealm + object.BindType + "-name/" + start)
		for index := range m.view.Policy().Settings(prefix) {
			if variable || index.Name == prefix {
				n.add("", wholeOf(idOf(rbac.SettingKey(index.Name)), index.Value))
			}
		}
	}
}
