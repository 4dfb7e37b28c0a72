package applyset

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

func refOf(m *pb.ApplySetMember) (registry.Ref, error) {
	kind := record.KindNamed(m.GetKind())
	if registry.KindOf(kind).Document == nil {
		return registry.Ref{}, fault.Field("kind", "%s is not a kind that apply accepts", valid.Quote(m.GetKind()))
	}
	ref := registry.RefTo(kind, m.GetTenant(), m.GetNamespace(), m.GetName())
	if ref.Tenant == access.AllTenants && ref.Namespace == "" && !kind.Numbered() {
		return ref, nil
	}
	in := registry.NamespaceOf(ref.Tenant, ref.Namespace)
	return ref, cmp.Or(valid.Label("tenant", in.Tenant), valid.Label("namespace", in.Namespace), valid.Line("name", ref.Name, valid.MaxConfigName))
}

func refsOf(members []*pb.ApplySetMember) (refs []registry.Ref, err error) {
	for _, m := range members {
		ref, err := refOf(m)
		if err != nil {
			return nil, err
		}
		if slices.Contains(refs, ref) {
			return nil, fault.Field("members", "contains %s twice", ref)
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// toSee returns the permission with which a caller may learn that a resource is a member.
func toSee(c *core.Caller, ref registry.Ref) access.Request {
	for _, r := range []access.Request{core.About(access.VerbPut, ref), core.ListOne(ref)} {
		if c.Principal.Allows(r) {
			return r
		}
	}
	return core.About(access.VerbGet, ref)
}

// toChange returns the permissions for a change of membership. They include those for the deletion,
// which a more privileged caller may carry out later.
func toChange(v *registry.View, ref registry.Ref) []access.Request {
	all := []access.Request{core.About(access.VerbPut, ref)}
	if ref.Kind == record.KindTenant || ref.Kind == record.KindPlacement { // never pruned
		return all
	}
	if r, needed := core.Replaced(v, access.VerbDelete, ref); needed {
		all = append(all, r)
	}
	return append(all, core.About(access.VerbDelete, ref))
}

// mayRun requires the permission to write every member. Otherwise a caller with few permissions could
// stop the runs of others, or add a member at which their pruning fails.
func (s *openSet) mayRun(ctx context.Context) error {
	caller := &core.CallFrom(ctx).Principal
	for _, tenant := range s.Tenants {
		for e, err := range s.entries(ctx, tenant, "") {
			if err != nil {
				return err
			}
			if !caller.Allows(core.About(access.VerbPut, e.ref())) {
				return s.denied(caller, "write")
			}
		}
	}
	return nil
}

// denied does not name the member, which may belong to another tenant.
func (s *openSet) denied(caller *access.Principal, verb string) error {
	return fault.Deny(caller.Name, "set %s has members that you may not %s", s.id.Path, verb).
		WithHint("use a credential that covers the whole set, or another name for your own set")
}

// member is the entry of a resource, which is zero if it has none, and the current state of the resource.
type member struct {
	entry
	key      record.Key // zero if the tenant does not exist
	revision uint64
	exists   bool
	created  uint64 // as in entry
	// returned is true if the entry is not stored, but follows from the mark in the record.
	returned bool
}

func (s *openSet) member(ctx context.Context, ref registry.Ref) (m member, err error) {
	tenant := ref.Tenant
	if tenant == "" || tenant == access.AllTenants {
		tenant = registry.DefaultTenant
	}
	key, ok := s.keyIn(tenant, entryPrefix+digest(ref))
	if !ok {
		return m, nil
	}
	m.key = key
	if m.revision, err = s.read(ctx, key, &m.entry); err != nil {
		return m, err
	}
	target, err := targetKey(s.view, ref)
	if fault.Is(err, fault.NotFound) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	rec, found, _, err := s.region.Get(ctx, target, 0, record.LevelLocal)
	if m.exists = found; found && rec.Origin == (record.Origin{}) {
		m.created = rec.CreateRevision
	}
	if err != nil || !found || m.Set == s.id {
		return m, err
	}
	if m.returned, err = s.isReturned(ref, &rec); m.returned {
		m.entry = s.next(m, pb.ApplySetAction_APPLY_SET_ACTION_CONFIRM, ref)
	}
	return m, err
}

func targetKey(v *registry.View, ref registry.Ref) (record.Key, error) {
	if registry.IsResource(ref.Kind) {
		return registry.ResourceKey(v, ref)
	}
	r, err := registry.ResourceRange(v, ref)
	return record.Key{Shard: r.Shard, Tenant: r.Tenant, Namespace: r.Namespace, Kind: r.Kind, Scope: r.Scope, Name: r.From}, err
}

// update adds the changes of an action to a transaction.
func (s *openSet) update(ctx context.Context, txn *record.Txn, action pb.ApplySetAction, refs []registry.Ref) (warnings []string, err error) {
	tenants := len(s.Tenants)
	for _, ref := range refs {
		if err := core.CallFrom(ctx).DecideAll(toChange(s.view, ref)); err != nil {
			return nil, err
		}
		m, err := s.member(ctx, ref)
		if err != nil {
			return nil, err
		}
		next := s.next(m, action, ref)
		if next == m.entry || m.key == (record.Key{}) { // a run announces again after it has created the tenant
			continue
		}
		expect(txn, m.key, m.revision)
		if next == (entry{}) {
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: m.key})
			continue
		}
		if m.Confirmed && next.Confirmed && m.Set != s.id {
			warnings = append(warnings, fmt.Sprintf("%s moved from set %s to set %s", ref, m.Set.Path, s.id.Path))
		}
		if !slices.Contains(s.Tenants, m.key.Tenant) {
			s.Tenants = append(s.Tenants, m.key.Tenant)
		}
		if err := put(txn, m.key, next); err != nil {
			return nil, err
		}
	}
	if len(s.Tenants) > tenants {
		err = put(txn, s.key, s.storedSet)
	}
	return warnings, err
}

// next returns the entry of a resource after an action.
func (s *openSet) next(m member, action pb.ApplySetAction, ref registry.Ref) entry {
	next := entry{Set: s.id, Kind: ref.Kind, Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name}
	switch mine := m.Set == s.id; {
	case action == pb.ApplySetAction_APPLY_SET_ACTION_CONFIRM:
		next.Confirmed, next.Created = true, m.created
		return next
	case action == pb.ApplySetAction_APPLY_SET_ACTION_RELEASE && mine:
		return entry{}
	case action == pb.ApplySetAction_APPLY_SET_ACTION_ANNOUNCE && (!m.Confirmed || m.Created != 0 && m.Created != m.created):
		return next // no set has written the current record
	default:
		return m.entry
	}
}
