package move

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/api/etcd/etcdauth"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultengines"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// maxNames limits the names in one count.
const maxNames = 100

// notAdopted is the warning of a takeover. The survivors cannot tell what the lost region had.
func notAdopted(region string) string {
	return fmt.Sprintf("the state of the Vault, Consul and etcd APIs of region %s does not arrive: Vault's mounts, transit keys, "+
		"database roles and leases, policies, login methods, roles and tokens; Consul's keys, tokens, policies, roles and queries; "+
		"etcd's keys, users and roles. Enable a mount here to serve its adopted secrets. "+
		"Only that region or its backup can decrypt the ciphertexts of its transit keys. "+
		"`supercluster namespace federate NAME --survive region` keeps all of this through the next loss", region)
}

// APIState counts the state of the Vault, Consul and etcd APIs, that ends with the region. Transit keys come first.
func (i *inventory) APIState(ctx context.Context) ([]*pb.RecordCount, error) {
	var keys, others []*pb.RecordCount
	for tenant := range i.view.Tenants() {
		for ns := range i.view.Namespaces(tenant.GetName()) {
			t := &tally{in: registry.NamespaceOf(tenant.GetName(), ns.GetName())}
			t.mayName = i.caller.Allows(core.On(access.VerbList, record.KindToken, t.in.Tenant, t.in.Namespace, ""))
			if !i.movesData {
				space, err := i.engines.Local(ctx, t.in)
				if err == nil {
					err = space.Inventory(ctx, t.add)
				}
				if err != nil {
					return nil, err
				}
				t.addLogins(i.view)
			}
			t.addTokens(i.view, i.movesData)
			for _, n := range t.counts {
				if n.GetKind() == vaultengines.KindTransitKey {
					keys = append(keys, n)
				} else {
					others = append(others, n)
				}
			}
		}
	}
	return append(keys, others...), nil
}

// tally counts the objects of one namespace by kind.
type tally struct {
	in      registry.NamespaceKey
	mayName bool
	counts  []*pb.RecordCount
}

// add counts an object. Its name may be empty.
func (t *tally) add(kind, name string) {
	i := slices.IndexFunc(t.counts, func(n *pb.RecordCount) bool { return n.GetKind() == kind })
	if i < 0 {
		i, t.counts = len(t.counts), append(t.counts, &pb.RecordCount{Tenant: t.in.Tenant, Namespace: t.in.Namespace, Kind: kind})
	}
	n := t.counts[i]
	n.Count++
	if t.mayName && name != "" && len(n.GetNames()) < maxNames {
		n.Names = append(n.Names, name)
	}
}

func (t *tally) addLogins(v *registry.View) {
	tenant, namespace, _ := v.NamespaceIDs(t.in.Tenant, t.in.Namespace)
	vault, consul := rbac.RealmName(tenant, namespace, logins.Vault), rbac.RealmName(tenant, namespace, logins.Consul)
	etcd := etcdauth.SettingPrefix(tenant, namespace)
	for _, objects := range []struct{ kind, prefix string }{
		{"vault-policy", vault + "policy/"},
		{"vault-login-method", vault + "auth/"},
		{"consul-policy", consul + "policy-name/"},
		{"consul-role", consul + "role-name/"},
		{"consul-auth-method", consul + "auth-method/"},
		{"consul-binding-rule", consul + "binding-rule/"},
		{"etcd-user", etcd + "user/"},
		{"etcd-role", etcd + "role/"},
	} {
		for name := range settingsUnder(v, objects.prefix) {
			t.add(objects.kind, name)
		}
	}
	for name := range settingsUnder(v, vault+"of/") {
		_, object, _ := strings.Cut(name, "/")
		if role, ok := strings.CutPrefix(object, "role/"); ok {
			t.add("vault-login-role", role)
		}
	}
}

// addTokens counts the valid tokens. Those that inherit the roles of their parents never move.
func (t *tally) addTokens(v *registry.View, movesData bool) {
	tenant, namespace, _ := v.NamespaceIDs(t.in.Tenant, t.in.Namespace)
	vault, consul := rbac.RealmName(tenant, namespace, logins.Vault), rbac.RealmName(tenant, namespace, logins.Consul)
	now := time.Now()
	for _, realm := range []struct{ kind, prefix string }{{"vault-token", vault}, {"consul-token", consul}} {
		for token := range v.Policy().Granted(realm.prefix) {
			if !logins.Ended(v, token, now) && (!movesData || token.IsRegional()) {
				t.add(realm.kind, "")
			}
		}
	}
}

// settingsUnder lists the names of the settings that have a prefix, without it.
func settingsUnder(v *registry.View, prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s := range v.Policy().Settings(prefix) {
			if !yield(s.Name[len(prefix):]) {
				return
			}
		}
	}
}
