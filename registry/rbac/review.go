package rbac

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Review rejects a transaction that grants a permission which its writer does not have, or that
// removes the last administrator of a tenant or of the region. It adds comparisons for the records
// that the result depends on, so that two concurrent changes cannot bypass it.
func (p *Policy) Review(writer *access.Principal, txn *record.Txn, now time.Time) error {
	after := p.Fork()
	var tenants []uint32
	for _, op := range txn.Then {
		if !Holds(op.Key) {
			continue
		}
		if tenant, ok := p.tenantOf(op.Key); ok && !slices.Contains(tenants, tenant) {
			tenants = append(tenants, tenant)
		}
		if op.Type == record.TxnPut {
			after.Put(&record.Record{Key: op.Key, Value: op.Value})
		} else {
			after.Remove(op.Key)
		}
	}
	for _, op := range txn.Then {
		if Holds(op.Key) {
			if err := cmp.Or(p.checkSharer(writer, &op), after.checkEscalation(writer, txn, op.Key)); err != nil {
				return err
			}
		}
	}
	for _, tenant := range tenants {
		if err := p.keepAdministrator(writer, txn, after, tenant, now); err != nil {
			return err
		}
	}
	return nil
}

// tenantOf returns the tenant whose administrators may depend on a record.
func (p *Policy) tenantOf(k record.Key) (uint32, bool) {
	if k.Kind == record.KindSetting {
		return RegionID, strings.HasPrefix(k.Name, IssuerPrefix)
	}
	if k.Kind != record.KindToken {
		tenant, _, ok := SplitName(k.Name)
		return tenant, ok
	}
	t, ok := p.Token(strings.TrimPrefix(k.Name, tokenRecords))
	if !ok {
		return 0, false
	}
	return t.GetTenantId(), !t.IsLogin()
}

// checkEscalation checks the permissions that a record of this policy grants.
func (p *Policy) checkEscalation(writer *access.Principal, txn *record.Txn, k record.Key) error {
	var sources []access.Source
	switch {
	case k.Kind == record.KindRole:
		id, name, _ := SplitName(k.Name)
		tenant, _ := p.TenantName(id)
		// After a deletion, the name refers to a region-wide role if there is one. A binding that is
		// written concurrently would grant it.
		if r := p.role(id, name); r != nil {
			sources = []access.Source{{Tenant: tenant, Role: name, Rules: r.rules}}
		}
	case k.Kind == record.KindBinding:
		if b, ok := tree.Of(p.rules.bindings).Get(k.Name); ok {
			sources = p.sourcesOf(b)
			for _, name := range b.GetRoles() {
				p.role(b.tenant, name).require(txn)
			}
		}
	case k.Kind == record.KindToken:
		// A token receives the roles of the bindings that already name it.
		if t, ok := p.Token(strings.TrimPrefix(k.Name, tokenRecords)); ok && !t.IsLogin() {
			sources = p.Sources(p.Identity(t))
		}
	}
	for _, s := range sources {
		if missing, lacks := lacksSource(writer, &s); lacks {
			return fault.Deny(writer.Name, "cannot grant role %q without having all of its permissions; missing permission: %s",
				s.Role, missing).WithHint("ask an administrator who has this permission to make the change")
		}
	}
	return nil
}

func lacksSource(writer *access.Principal, s *access.Source) (access.Request, bool) {
	missing, lacks := writer.Lacks(s.Rules, s.Tenant, "")
	if !lacks {
		return missing, false
	}
	for _, namespace := range s.Namespaces {
		if missing, lacks = writer.Lacks(s.Rules, s.Tenant, namespace); lacks {
			break
		}
	}
	return missing, lacks
}

// require makes a transaction depend on a stored role that it does not write itself.
func (r *role) require(txn *record.Txn) {
	if r != nil && r.revision != 0 {
		Require(txn, r.key, r.revision)
	}
}

// handoverTime is how long the token of a remaining administrator must stay valid.
const handoverTime = 10 * time.Minute

func (p *Policy) keepAdministrator(writer *access.Principal, txn *record.Txn, after *Policy, tenant uint32, now time.Time) error {
	// A writer whose own access does not come from this scope can always add an administrator again.
	outside := access.Principal{Role: writer.Role, Tenant: writer.Tenant}
	if tenant != RegionID {
		outside.Rights = writer.Rights
	}
	if outside.Administers(access.AllTenants) {
		return nil
	}
	if p.HasAdministrator(tenant, now.Add(handoverTime)) {
		now = now.Add(handoverTime)
	}
	if !p.HasAdministrator(tenant, now) || after.findAdministrator(txn, tenant, now) {
		return nil
	}
	scope := "the region"
	if name, _ := p.TenantName(tenant); tenant != RegionID {
		scope = "tenant " + `"` + name + `"`
	}
	return fault.New(fault.Denied, "this change would remove the last administrator of %s", scope).
		WithHint("first bind the role admin to a group, or to another token that is valid for at least ten minutes")
}

// HasAdministrator reports whether a binding of a tenant, or with RegionID a region-wide binding,
// grants every permission to a valid token or to a subject of an existing issuer.
func (p *Policy) HasAdministrator(tenant uint32, now time.Time) bool {
	return p.findAdministrator(&record.Txn{}, tenant, now)
}

// findAdministrator is HasAdministrator that also makes a transaction depend on the records of one
// administrator.
func (p *Policy) findAdministrator(txn *record.Txn, tenant uint32, now time.Time) bool {
	for b := range under(p.rules.bindings, scoped(tenant, "")) {
		full := slices.IndexFunc(b.GetRoles(), func(name string) bool {
			r := p.role(tenant, name)
			return r != nil && r.rules.Full()
		})
		if full < 0 || len(b.GetNamespaces()) > 0 {
			continue
		}
		for _, s := range b.GetSubjects() {
			key, revision, valid := p.credentialOf(s, tenant, now)
			if !valid {
				continue
			}
			if revision != 0 {
				Require(txn, key, revision)
			}
			if b.revision != 0 {
				Require(txn, b.key, b.revision)
			}
			p.role(tenant, b.GetRoles()[full]).require(txn)
			return true
		}
	}
	return false
}

// credentialOf returns the record with which a subject can authenticate: its token or its issuer.
func (p *Policy) credentialOf(s *pb.Subject, tenant uint32, now time.Time) (key record.Key, revision uint64, valid bool) {
	if t, ok := p.TokenNamed(tenant, s.GetToken()); ok {
		return tokenKey(t.Accessor), t.Revision, !t.Expired(now)
	}
	issuer, ok := p.Setting(IssuerPrefix + cmp.Or(s.GetOidc().GetIssuer(), s.GetKubernetes().GetCluster()))
	return SettingKey(issuer.Name), issuer.Revision, ok
}
