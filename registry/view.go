package registry

import (
	"iter"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
	"supercluster/xds/vip"
)

// View is an immutable picture of the registry at a position. Its maps share what did not change with the view
// before: a step copies the paths that it writes (see view_step.go).
type View struct {
	region string
	at     record.Positions

	tenants     *tree.Map[string, *pb.Tenant]
	tenantNames *tree.Map[uint32, string]
	// namespaces finds the numeric id of a namespace by its tenant's numeric id and its name.
	namespaces *tree.Map[uint32, *tree.Map[string, uint32]]
	// contentsByID has what is in a namespace, by its numeric ids.
	contentsByID *tree.Map[uint64, *contents]
	nodes        *tree.Map[string, *pb.Node]
	regions      *regions
	// sharing are the gateways that serve other namespaces, by their keys.
	sharing *tree.Map[string, sharedGateway]
	// acmeGateways are those with a listener that has `acme`, indexed like sharing.
	acmeGateways *tree.Map[string, record.Key]
	// openRollouts are the keys of the rollouts that are not promoted.
	openRollouts *tree.Map[string, record.Key]
	// overrides are those of all namespaces, by the packed key of the record that each replaces.
	overrides *tree.Map[string, *Override]
	// acme has the keys of the certificates with ACME settings, and challenges those of all regions. Both are indexed by packed key.
	acme       *tree.Map[string, record.Key]
	challenges *tree.Map[string, *Challenges]
	// drainRevision is the revision of the record at DrainKey.
	drainRevision uint64
	// failovers is replaced with each change of a failover policy, and is nil before the first.
	failovers *byte
	// virtual indexes the virtual addresses of all services.
	virtual *vip.Table
	// drains is nil if the region has never applied one.
	drains *pb.DrainState
	// tried are the rollouts whose candidates this view shows; see WithCandidates.
	tried []*RolloutView
	// undecodable names the live records that the view leaves out.
	undecodable *tree.Map[string, struct{}]
	instances   int
	holds       int
	policy      *rbac.Policy
	// moved is sorted by the IDs of the namespaces, and is replaced with each change.
	moved []Moved
}

// contents is what one namespace holds. Its key is zero while the namespace or its tenant has no record.
type contents struct {
	id        namespaceIDs
	key       NamespaceKey
	namespace *pb.Namespace
	// hold is the epoch of the namespace's hold, or 0.
	hold uint64

	services *tree.Map[string, *ServiceView]
	// orphans are checks and statuses whose instance is not there (yet), by slot.
	orphans *tree.Map[string, *InstanceView]
	// policies are routes and their like, by kind and name.
	policies *tree.Map[string, policyView]
	// targets finds traffic policies by what they are for.
	targets *tree.Map[string, struct{}]
	// intentions finds those in policies by their destination, which is empty if it cannot be read.
	intentions *tree.Set[*packedIntention]
	// targetKinds has the kindBit of each kind that is or was in targets. It saves the search for all others.
	targetKinds uint64
	// summaries are what other regions say that they have of a service, by its name, then by alias.
	summaries *tree.Map[string, []*SummaryView]
	index     index
	// queries is nil if the namespace has had no prepared query since the view was built.
	queries *Queries
}

func (s *contents) isEmpty() bool {
	return s.namespace == nil && tree.Of(s.services).Len() == 0 && tree.Of(s.orphans).Len() == 0 && tree.Of(s.policies).Len() == 0 && tree.Of(s.summaries).Len() == 0 &&
		s.queries.Len() == 0 && s.hold == 0
}

// Empty is the view of a region that has no records.
func Empty(region string) *View {
	return &View{
		region:       region,
		tenants:      &tree.Map[string, *pb.Tenant]{},
		tenantNames:  &tree.Map[uint32, string]{},
		namespaces:   &tree.Map[uint32, *tree.Map[string, uint32]]{},
		contentsByID: &tree.Map[uint64, *contents]{},
		nodes:        &tree.Map[string, *pb.Node]{},
		regions:      onlyRegion(region),
		sharing:      &tree.Map[string, sharedGateway]{},
		openRollouts: &tree.Map[string, record.Key]{},
		overrides:    &tree.Map[string, *Override]{},
		acmeGateways: &tree.Map[string, record.Key]{},
		acme:         &tree.Map[string, record.Key]{},
		challenges:   &tree.Map[string, *Challenges]{},
		virtual:      &vip.Table{},
		policy:       rbac.Empty(region),
		undecodable:  &tree.Map[string, struct{}]{},
	}
}

// Build makes a view from the live records of the store at a position, in any order.
func Build(region string, at record.Positions, records iter.Seq[record.Record]) *View {
	b := NewBuilder(region)
	for r := range records {
		b.Add(r)
	}
	return b.View(at)
}

// Builder makes a view from records as they come; it keeps nothing of their values. One goroutine uses it.
type Builder struct {
	step *step
	at   record.Record // the one that is taken in: a variable for each would be an allocation for each
}

// NewBuilder starts with an empty view.
func NewBuilder(region string) *Builder {
	s := begin(Empty(region))
	s.building = true
	return &Builder{step: s}
}

// Add takes a live record in; one of a kind that the view does not show is left out.
func (b *Builder) Add(r record.Record) {
	if !r.Deleted {
		b.at = r
		b.step.put(&b.at)
	}
}

// View gives the view at a position. The Builder must not be used afterwards.
func (b *Builder) View(at record.Positions) *View {
	for _, p := range b.step.order {
		p.indexIntentions()
	}
	v, _ := b.step.finish()
	v.at = at
	return v
}

// Kinds are the kinds of records that views show.
func Kinds() []record.Kind {
	return slices.DeleteFunc(record.Kinds(), func(k record.Kind) bool { return KindOf(k).View.set == nil })
}

// Next gives the view after some commits, in their order, and what they changed. Commits that the view shows
// already are skipped. v stays as it is.
func (v *View) Next(commits []record.Commit) (*View, Changes) {
	s := begin(v)
	for i := range commits {
		s.commit(&commits[i])
	}
	return s.finish()
}

// NextWithLate is Next, followed by events that the caller left out of earlier commits. No newer
// event for the key of a late event may have been applied.
func (v *View) NextWithLate(commits []record.Commit, late []record.Event) (*View, Changes) {
	s := begin(v)
	for i := range commits {
		s.commit(&commits[i])
	}
	for i := range late {
		if e := &late[i]; e.Type == record.EventPut {
			s.put(&e.Record)
		} else {
			s.remove(e.Record.Key, s.next.at.Data)
		}
	}
	return s.finish()
}

// Region names the region of the view.
func (v *View) Region() string { return v.region }

// At is the position that the view shows.
func (v *View) At() record.Positions { return v.at }

// InstanceCount is how many instances the view holds, of all regions.
func (v *View) InstanceCount() int { return v.instances }

// Undecodable is how many records are kept out of the view because they cannot be decoded.
func (v *View) Undecodable() int { return tree.Of(v.undecodable).Len() }

// Tenants lists the tenants by name, with Meta.
func (v *View) Tenants() iter.Seq[*pb.Tenant] {
	return func(yield func(*pb.Tenant) bool) {
		tree.Of(v.tenants).Scan(func(_ string, t *pb.Tenant) bool { return yield(t) })
	}
}

// TenantName names a tenant by its numeric id.
func (v *View) TenantName(id uint32) (string, bool) { return tree.Of(v.tenantNames).Get(id) }

// Tenant finds a tenant.
func (v *View) Tenant(name string) (*pb.Tenant, bool) { return tree.Of(v.tenants).Get(name) }

// Namespaces lists the namespaces of a tenant by name, with Meta.
func (v *View) Namespaces(tenant string) iter.Seq[*pb.Namespace] {
	return func(yield func(*pb.Namespace) bool) {
		v.eachNamespace(tenant, func(s *contents) bool { return yield(s.namespace) })
	}
}

// Namespace finds a namespace.
func (v *View) Namespace(tenant, namespace string) (*pb.Namespace, bool) {
	s, ok := v.contents(tenant, namespace)
	if !ok {
		return nil, false
	}
	return s.namespace, true
}

// NamespaceIDs gives the numeric ids that record keys carry.
func (v *View) NamespaceIDs(tenant, namespace string) (tenantID, namespaceID uint32, ok bool) {
	s, ok := v.contents(tenant, namespace)
	if !ok {
		return 0, 0, false
	}
	return s.id.tenant, s.id.namespace, true
}

// NamespaceNamed gives the names of numeric ids, as events carry them.
func (v *View) NamespaceNamed(tenantID, namespaceID uint32) (NamespaceKey, bool) {
	s, ok := tree.Of(v.contentsByID).Get(namespaceIDs{tenantID, namespaceID}.packed())
	if !ok || s.key == (NamespaceKey{}) {
		return NamespaceKey{}, false
	}
	return s.key, true
}

// Resolve finds a namespace, with an error that says what does not exist and how to create it. message is the
// path of the message that names them, empty for the request itself. Empty names stand for `default`.
func (v *View) Resolve(message, tenant, namespace string) (NamespaceKey, error) {
	k := NamespaceOf(tenant, namespace)
	if _, ok := v.contents(k.Tenant, k.Namespace); ok {
		return k, nil // what exists has a good name
	}
	if err := valid.Label(valid.Nested(message, "tenant"), k.Tenant); err != nil {
		return k, err
	}
	if err := valid.UnreservedLabel(valid.Nested(message, "namespace"), k.Namespace); err != nil {
		return k, err
	}
	if _, ok := tree.Of(v.tenants).Get(k.Tenant); !ok {
		return k, v.unknownTenant(valid.Nested(message, "tenant"), k.Tenant)
	}
	err := fault.New(fault.NotFound, "tenant %q has no namespace %q", k.Tenant, k.Namespace).
		WithHint("create it: supercluster namespace create %s --tenant %s", k.Namespace, k.Tenant)
	err.Field = valid.Nested(message, "namespace")
	return k, err
}

func (v *View) unknownTenant(field, name string) error {
	err := fault.New(fault.NotFound, "there is no tenant %q", name).
		WithHint("create it: supercluster tenant create %s", name)
	err.Field = field
	return err
}

// resolve is Resolve with the numeric ids.
func (v *View) resolve(message, tenant, namespace string) (NamespaceKey, namespaceIDs, error) {
	k := NamespaceOf(tenant, namespace)
	if s, ok := v.contents(k.Tenant, k.Namespace); ok {
		return k, s.id, nil
	}
	_, err := v.Resolve(message, tenant, namespace)
	return k, namespaceIDs{}, err
}

// Service finds a service: it exists once it has an instance or a definition.
func (v *View) Service(k ServiceKey) (*ServiceView, bool) {
	s, ok := v.contents(k.Tenant, k.Namespace)
	if !ok {
		return nil, false
	}
	return tree.Of(s.services).Get(k.Name)
}

// Services lists the services of a namespace by name.
func (v *View) Services(tenant, namespace string) iter.Seq[*ServiceView] {
	return func(yield func(*ServiceView) bool) {
		if s, ok := v.contents(tenant, namespace); ok {
			tree.Of(s.services).Scan(func(_ string, sv *ServiceView) bool { return yield(sv) })
		}
	}
}

// AllServices lists the services of every namespace, by tenant, namespace and name.
func (v *View) AllServices() iter.Seq[*ServiceView] {
	return func(yield func(*ServiceView) bool) {
		more := true
		tree.Of(v.tenants).Scan(func(tenant string, _ *pb.Tenant) bool {
			v.eachNamespace(tenant, func(s *contents) bool {
				tree.Of(s.services).Scan(func(_ string, sv *ServiceView) bool {
					more = yield(sv)
					return more
				})
				return more
			})
			return more
		})
	}
}

// Instance finds an instance.
func (v *View) Instance(k InstanceKey) (*InstanceView, bool) {
	s, ok := v.Service(k.Service)
	if !ok {
		return nil, false
	}
	return s.InstanceIn(k.Scope, k.ID)
}

// Nodes lists the servers of the region by name.
func (v *View) Nodes() []*pb.Node { return tree.Of(v.nodes).Values() }

// contents finds a namespace by its names.
func (v *View) contents(tenant, namespace string) (*contents, bool) {
	t, ok := tree.Of(v.tenants).Get(tenant)
	if !ok {
		return nil, false
	}
	id, ok := tree.Of(v.namespacesOf(t.GetId())).Get(namespace)
	if !ok {
		return nil, false
	}
	return tree.Of(v.contentsByID).Get(namespaceIDs{t.GetId(), id}.packed())
}

// eachNamespace visits the namespaces of a tenant by name.
func (v *View) eachNamespace(tenant string, visit func(*contents) bool) {
	t, ok := tree.Of(v.tenants).Get(tenant)
	if !ok {
		return
	}
	tree.Of(v.namespacesOf(t.GetId())).Scan(func(_ string, id uint32) bool {
		s, ok := tree.Of(v.contentsByID).Get(namespaceIDs{t.GetId(), id}.packed())
		return !ok || visit(s)
	})
}

// namespacesOf returns the numeric ids of a tenant's namespaces by name. The map must not be changed.
func (v *View) namespacesOf(tenant uint32) *tree.Map[string, uint32] {
	if ids, ok := tree.Of(v.namespaces).Get(tenant); ok {
		return ids
	}
	return &tree.Map[string, uint32]{}
}

// Meta is where a record stands in the history of the store.
type Meta struct{ CreateRevision, ModifyRevision, Version uint64 }

func metaOf(r *record.Record) Meta {
	return Meta{CreateRevision: r.CreateRevision, ModifyRevision: r.ModifyRevision, Version: r.Version}
}

// Answer gives the meta of an answer.
func (m Meta) Answer(region string) *pb.Meta {
	return &pb.Meta{
		CreateRevision: m.CreateRevision, ModifyRevision: m.ModifyRevision, Version: m.Version, Region: region,
	}
}
