package transfer

import (
	"cmp"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

// The receiver of a merge trusts another region only with the tenant, and within the ceiling of its link.

// checkCeiling fails unless a link allows its region to write a record. Logins, policies and mounts can grant anything in the tenant.
func checkCeiling(id ID, ceiling *access.RuleSet) error {
	what, allowed := "the mounts, logins and policies of the Vault, Consul and etcd APIs", ceiling != nil && ceiling.Full()
	switch {
	case id.Kind == record.KindKV:
		what, allowed = "keys", ceiling != nil && ceiling.AllowsAll(access.VerbPut, access.KindKV)
	case id.Kind == record.KindSecret, id.Kind == record.KindSecretValue && !isMaterial(id.Name):
		what, allowed = "secrets", ceiling != nil && ceiling.AllowsAll(access.VerbPut, record.KindSecret)
	}
	if allowed {
		return nil
	}
	return fault.New(fault.Denied, "the tenant link does not allow the retiring region to write %s", what)
}

var errUnmergeable = fault.New(fault.Invalid, "a record is not of a sort that can move to another region")

// confine removes from an item what would reach beyond the tenant.
func (m *merging) confine(x *Item) (err error) {
	under := func(prefix string) bool { return strings.HasPrefix(x.Name, prefix) }
	switch {
	case rankOf(x.ID) < 0 || x.Kind == record.KindCertificate || x.CreateRevision > maxRevision || x.Version > maxRevision:
		return errUnmergeable
	case x.Kind == record.KindSetting && (x.ID == etcdStateID || !under(etcdSettings) && !under(vaultRealm) && !under(consulRealm)):
		return errUnmergeable
	case x.Kind == record.KindSetting && under(etcdSettings+"user/"):
		x.Value = editJSON(x.Value, func(user map[string]json.RawMessage) { deleteField(user, "region_wide") })
	case x.Kind == record.KindVaultEngine && under("mount/") && strings.HasPrefix(sortOf(x.Name), "connection/"):
		x.Value = bind(x.Value, "tenant_bound")
	case x.Kind == record.KindSetting && under(consulRealm+"auth-method/"):
		x.Value = bind(x.Value, "TenantBound")
	case x.Kind == record.KindSetting && under(methodPrefix):
		x.Value = editJSON(x.Value, func(method map[string]json.RawMessage) {
			for field, config := range method {
				if strings.EqualFold(field, "jwt") || strings.EqualFold(field, "kubernetes") {
					method[field] = bind(config, "tenant_bound")
				}
			}
		})
	case x.Kind == record.KindSecret:
		x.Value, err = edit(x.Value, func(secret *pb.Secret) error {
			if !isRegional(secret) || secret.GetStatus() == nil {
				return errUnmergeable
			}
			secret.Tenant, secret.Namespace, secret.Name, secret.Status.Replicas = m.in.Tenant, m.in.Namespace, x.Name, nil
			if paused := cmp.Or(secret.GetRotation(), secret.GetStatus().GetPausedRotation()); paused != nil {
				secret.Rotation, secret.Status.PausedRotation, secret.Status.TenantBound = nil, paused, true
			}
			return cmp.Or(secretspec.Name("name", x.Name), secretspec.Check(proto.CloneOf(secret)))
		})
	case x.Kind == record.KindToken:
		x.Value, err = edit(x.Value, func(t *pb.StoredToken) error { return m.confineToken(x.Name, t) })
	}
	return err
}

// bind sets the field that keeps the connections of an object off this region's loopback addresses.
func bind(value []byte, field string) []byte {
	return editJSON(value, func(object map[string]json.RawMessage) {
		deleteField(object, field)
		object[field] = json.RawMessage("true")
	})
}

// sortOf returns what follows the ID of the mount in the name of an engine's record.
func sortOf(name string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(name, "mount/"), "/")
	return rest
}

// deleteField deletes a field in each spelling that a decoder accepts.
func deleteField(object map[string]json.RawMessage, name string) {
	for field := range object {
		if strings.EqualFold(field, name) {
			delete(object, field)
		}
	}
}

func (m *merging) confineToken(name string, t *pb.StoredToken) error {
	ok := strings.HasPrefix(name, "api/")
	g, realm := t.GetGrant(), loginSettings+t.GetGrant().GetApi()+"/"
	if !ok || realm != vaultRealm && realm != consulRealm || g.GetInherits() || g.GetParentRegion() != "" || t.GetName() != "" ||
		len(t.GetRegions()) > 0 || t.GetShared() != nil {
		return errUnmergeable
	}
	_, login, _ := strings.Cut(t.GetLogin().GetName(), ":")
	t.Login = &pb.Identity{Name: m.in.Tenant + "/" + g.GetApi() + ":" + login, Tenant: m.in.Tenant}
	return nil
}
