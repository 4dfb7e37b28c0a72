package registry

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/tree"
	"supercluster/region/record"
)

// policyView is a record that says how the traffic of a namespace goes, such as a route. It has a home and belongs to no service. Nothing of
// it ever changes.
type policyView interface {
	// in gives the same in a namespace of another name.
	in(key NamespaceKey) policyView
	message() placedMessage
	writtenAt() uint64
}

// policyIndex orders the policies of a namespace by kind, then name.
func policyIndex(kind record.Kind, name string) string {
	return string(binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(name)), uint16(kind))) + name
}

// policies lists those of a kind in a namespace, by name.
func policies[V policyView](v *View, kind record.Kind, tenant, namespace string) iter.Seq[V] {
	return policiesUnder[V](v, kind, tenant, namespace, "")
}

// policiesUnder is policies for the names that have a prefix.
func policiesUnder[V policyView](v *View, kind record.Kind, tenant, namespace, names string) iter.Seq[V] {
	return func(yield func(V) bool) {
		s, ok := v.contents(tenant, namespace)
		if !ok {
			return
		}
		prefix := policyIndex(kind, names)
		tree.Of(s.policies).Ascend(prefix, func(at string, p policyView) bool {
			return strings.HasPrefix(at, prefix) && yield(unpacked(p).(V))
		})
	}
}

// findPolicy finds a policy of a kind by name.
func findPolicy[V policyView](v *View, kind record.Kind, tenant, namespace, name string) (found V, ok bool) {
	if s, there := v.contents(tenant, namespace); there {
		if p, has := tree.Of(s.policies).Get(policyIndex(kind, name)); has {
			return unpacked(p).(V), true
		}
	}
	return found, false
}

// takePolicy is how the view takes in policies that decode reads.
func takePolicy(s *step, r *record.Record, decode func(*record.Record, NamespaceKey) (policyView, bool)) bool {
	p := s.contentsOf(&r.Key)
	v, ok := decode(r, p.key)
	if !ok {
		return false
	}
	s.setPolicy(p, &r.Key, policyIndex(r.Key.Kind, r.Key.Name), v)
	return true
}

// setPolicy stores a policy under its policyIndex.
func (s *step) setPolicy(p *contentsStep, k *record.Key, at string, v policyView) {
	p.ownPolicies()
	old, _ := tree.Of(p.policies).Set(at, v)
	s.retarget(p, k, old, v)
}

// TargetOf returns the key of what a traffic policy is for.
func TargetOf(m TrafficPolicy) TargetKey {
	return NamespaceOf(m.GetTenant(), m.GetNamespace()).targetOf(m.GetTarget())
}

// targeted is a policy that is for one thing of its namespace.
type targeted interface{ target() TargetKey }

// retarget keeps the index of what policies are for, and notes what changed.
func (s *step) retarget(p *contentsStep, k *record.Key, old, now policyView) {
	if k.Kind == record.KindIntention {
		s.reindexIntention(p, old, now)
		return
	}
	if t, ok := old.(targeted); ok {
		tree.Of(p.targets).Delete(targetIndex(k.Kind, t.target(), k.Name))
		s.changes.target(t.target())
	}
	if t, ok := now.(targeted); ok {
		tree.Of(p.targets).Set(targetIndex(k.Kind, t.target(), k.Name), struct{}{})
		p.targetKinds |= kindBit(k.Kind)
		s.changes.target(t.target())
	}
	if k.Kind == record.KindRollout {
		s.rollout(k, old, now)
	}
	if k.Kind == record.KindRoute {
		s.changes.route(p.key.Route(k.Name))
		for _, at := range routeIndexes(old) {
			tree.Of(p.targets).Delete(at)
		}
		for _, at := range routeIndexes(now) {
			tree.Of(p.targets).Set(at, struct{}{})
		}
	}
	if k.Kind == record.KindGateway {
		s.changes.gateway(GatewayKey{p.key, k.Name})
		s.share(k, now)
	}
	if k.Kind == record.KindConsumer {
		addKey(&s.changes.Consumers, ConsumerKey{p.key, k.Name})
		reindexConsumer(p, old, now)
	}
	if k.Kind == record.KindFailover {
		s.next.failovers = new(byte)
	}
	if k.Kind == record.KindFrontend {
		addKey(&s.changes.Addresses, p.key.Tenant)
	}
	if k.Kind == record.KindDiscovery {
		s.changes.Discoveries = true
	}
	if k.Kind == record.KindSecret {
		reindexSecret(p, k.Name, old, now)
	}
	if k.Kind == record.KindCertificate {
		s.certificate(p, k.Name)
	}
}

func (s *step) removePolicy(k record.Key, _ uint64) {
	p := s.contentsOf(&k)
	p.ownPolicies()
	if old, was := tree.Of(p.policies).Delete(policyIndex(k.Kind, k.Name)); was {
		s.retarget(p, &k, old, nil)
	}
}

// ProxyRecord is a record that says how proxies are configured: a route, a gateway, a certificate, a traffic policy, an intention or the
// definition of a service.
type ProxyRecord struct {
	Ref
	Message proto.Message // with tenant, namespace and name; never changed
	Policy  *PolicyView   // nil if it is no traffic policy
}

// ProxyKinds lists the kinds of these records.
func ProxyKinds() []record.Kind {
	return append(TrafficKinds(), record.KindRoute, record.KindGateway, record.KindCertificate, record.KindService, record.KindIntention)
}

// ProxyRecords lists those of some kinds in a namespace, by kind and name.
func (v *View) ProxyRecords(in NamespaceKey, kinds []record.Kind) []ProxyRecord {
	var all []ProxyRecord
	for _, kind := range kinds {
		ref := Ref{NamespaceKey: in, Kind: kind}
		if kind == record.KindService {
			for s := range v.Services(in.Tenant, in.Namespace) {
				if ref.Name = s.Key.Name; s.Definition != nil {
					all = append(all, ProxyRecord{ref, s.Definition, nil})
				}
			}
			continue
		}
		for p := range policies[policyView](v, kind, in.Tenant, in.Namespace) {
			m := p.message()
			ref.Name = m.GetName()
			traffic, _ := p.(*PolicyView)
			all = append(all, ProxyRecord{ref, m, traffic})
		}
	}
	slices.SortStableFunc(all, func(a, b ProxyRecord) int { return strings.Compare(a.Kind.Name(), b.Kind.Name()) })
	return all
}

// WrittenAt gives the revision at which such a record was written last; 0: there is none.
func (v *View) WrittenAt(r Ref) uint64 {
	if r.Kind == record.KindService {
		if s, ok := v.Service(r.Service(r.Name)); ok {
			return s.DefinitionMeta.ModifyRevision
		}
		return 0
	}
	if p, ok := findPolicy[policyView](v, r.Kind, r.Tenant, r.Namespace, r.Name); ok {
		return p.writtenAt()
	}
	return 0
}

func (m Meta) writtenAt() uint64 { return m.ModifyRevision }

// Queries holds the prepared queries of a namespace. It never changes: views with the same queries
// share one pointer. A nil *Queries is empty.
type Queries struct {
	byID     *tree.Map[string, *QueryView]
	revision uint64
}

// QueryView is the record of a prepared query. The Consul API defines the format of Value.
type QueryView struct {
	ID    string
	Value string
	Meta
}

// Queries returns the prepared queries of a namespace.
func (v *View) Queries(in NamespaceKey) *Queries {
	if s, ok := v.contents(in.Tenant, in.Namespace); ok {
		return s.queries
	}
	return nil
}

// Len returns the number of queries.
func (q *Queries) Len() int {
	if q == nil {
		return 0
	}
	return tree.Of(q.byID).Len()
}

// Revision returns the revision of the last change. It excludes deletions from before the view was built.
func (q *Queries) Revision() uint64 {
	if q == nil {
		return 0
	}
	return q.revision
}

// All lists the queries by ID.
func (q *Queries) All() iter.Seq[*QueryView] {
	return func(yield func(*QueryView) bool) {
		if q != nil {
			tree.Of(q.byID).Scan(func(_ string, x *QueryView) bool { return yield(x) })
		}
	}
}

func (s *step) setQuery(r *record.Record) bool {
	tree.Of(s.changeQueries(&r.Key, r.ModifyRevision)).Set(r.Key.Name, &QueryView{ID: r.Key.Name, Value: string(r.Value), Meta: metaOf(r)})
	return true
}

func (s *step) removeQuery(k record.Key, revision uint64) {
	tree.Of(s.changeQueries(&k, revision)).Delete(k.Name)
}

// changeQueries replaces the queries of a namespace with a copy that the step may write.
func (s *step) changeQueries(k *record.Key, revision uint64) *tree.Map[string, *QueryView] {
	p := s.contentsOf(k)
	next := &Queries{byID: &tree.Map[string, *QueryView]{}, revision: max(revision, p.queries.Revision())}
	if p.queries != nil {
		next.byID = tree.Fork(p.queries.byID)
	}
	p.queries, s.changes.Queries = next, true
	return next.byID
}

// OverrideOf returns the override of a record, or nil.
func OverrideOf(v *View, target record.Key) *Override {
	if !HasOverrides(v) {
		return nil
	}
	o, _ := tree.Of(v.overrides).Get(packed(target))
	return o
}

// HasOverrides reports whether the region has any override.
func HasOverrides(v *View) bool { return tree.Of(v.overrides).Len() > 0 }

// Overrides lists the overrides of the region.
func Overrides(v *View) iter.Seq[*Override] {
	return func(yield func(*Override) bool) {
		tree.Of(v.overrides).Scan(func(_ string, o *Override) bool { return yield(o) })
	}
}

// OverridesIn returns the overrides of a namespace, by kind and name.
func OverridesIn(v *View, tenant, namespace uint32) (all []*Override) {
	if !HasOverrides(v) {
		return nil
	}
	tree.Of(v.overrides).Ascend(packed(record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: namespace}), func(_ string, o *Override) bool {
		inside := o.Target.Tenant == tenant && o.Target.Namespace == namespace
		if inside {
			all = append(all, o)
		}
		return inside
	})
	return all
}

func setOverride(s *step, r *record.Record) bool {
	o := DecodeOverride(r)
	if o != nil {
		s.next.overrides = tree.Fork(s.next.overrides)
		tree.Of(s.next.overrides).Set(packed(o.Target), o)
	}
	return o != nil
}

func removeOverride(s *step, k record.Key, _ uint64) {
	s.next.overrides = tree.Fork(s.next.overrides)
	tree.Of(s.next.overrides).Delete(packed(OverrideTarget(k)))
}
