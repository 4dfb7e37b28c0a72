package registry

import (
	"cmp"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// Policy returns the roles, bindings, tokens and access settings. The pointer changes whenever one
// of them or a tenant does.
func (v *View) Policy() *rbac.Policy { return v.policy }

// PolicyTenant returns the ID of the tenant of a role, a binding or a token. An empty name means
// `default`, and access.AllTenants the whole region.
func (v *View) PolicyTenant(field, name string) (uint32, error) {
	if name == access.AllTenants {
		return rbac.RegionID, nil
	}
	t, err := v.tenantOf(field, name)
	return t.GetId(), err
}

// policy returns the policy of the next view, which the step may change.
func (s *step) policy() *rbac.Policy {
	if !s.ownsPolicy {
		s.next.policy, s.ownsPolicy = s.next.policy.Fork(), true
	}
	s.changes.Policy = true
	return s.next.policy
}

// inPolicy is how the view shows the kinds that package rbac holds.
var inPolicy = Shown{
	scopes{record.ScopeRegion, record.ScopeRegion},
	func(s *step, r *record.Record) bool { return !rbac.Holds(r.Key) || s.policy().Put(r) },
	func(s *step, k record.Key, _ uint64) {
		if rbac.Holds(k) {
			s.policy().Remove(k)
		}
	},
}

// sharedInPolicy is how the view shows the access replicas of other regions.
var sharedInPolicy = Shown{
	scopes{record.ScopeRegion + 1, anyRegion},
	func(s *step, r *record.Record) bool { return s.policy().PutShared(r) },
	func(s *step, k record.Key, _ uint64) { s.policy().RemoveShared(k) },
}

// forPolicy lists the regions that have a record.
func (t *regions) forPolicy() (all []rbac.Region) {
	for _, r := range t.all {
		if r.Region != nil {
			all = append(all, rbac.Region{Alias: r.Alias, ID: r.idText(), Name: r.Name})
		}
	}
	return all
}

// PeerIDs resolves the regions with which a record is shared. Records store IDs, so a region that
// takes one of the names later receives nothing.
func PeerIDs(v *View, field string, names []string) (ids []string, err error) {
	if err := rbac.CheckRegions(field, "", names); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := v.CheckRegionName(name); err != nil {
			return nil, err
		}
		region, known := v.RegionNamed(name)
		switch {
		case !known:
			return nil, fault.Field(field, "%s is not a peer of this region", valid.Quote(name)).WithHint("`supercluster region peer ls` lists the peers")
		case region.IsLocal():
			return nil, fault.Field(field, "%s is the local region", valid.Quote(name)).WithHint("list only the other regions")
		case slices.Contains(ids, region.idText()):
			return nil, fault.Field(field, "lists region %s twice", valid.Quote(name))
		}
		ids = append(ids, region.idText())
	}
	return ids, nil
}

// sharedWith is PeerIDs for a role or a binding, which may be adopted.
func sharedWith(v *View, item rbac.Item, names []string) ([]string, error) {
	field := item.Type + ".regions"
	kept, peers := v.policy.KeptRegions(item, names)
	ids, err := PeerIDs(v, field, peers)
	if err != nil || item.Label() == "" {
		return ids, err
	}
	for _, id := range kept {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 && v.policy.IsCopy(item) {
		return nil, fault.Field(field, "is required for a %s of another region", item.Type).WithHint("delete it, or make it local in its origin")
	} else if len(ids) == 0 {
		return nil, fault.Field(field, "is required for an adopted %s that does not apply in this region", item.Type)
	}
	position := func(id string) int { return slices.Index(names, v.policy.RegionNames([]string{id})[0]) }
	slices.SortStableFunc(ids, func(a, b string) int { return position(a) - position(b) })
	return ids, rbac.CheckRegions(field, "", ids)
}

// rbacMessage is a role or a binding.
type rbacMessage interface {
	proto.Message
	GetTenant() string
	GetName() string
	GetRegions() []string
}

// rbacKind builds the row of roles or of bindings.
type rbacKind[M rbacMessage] struct {
	kind  record.Kind
	event pb.Kind
	check func(M) error
	// store validates a message against the view, and converts it to its stored form.
	store func(v *View, tenant uint32, m M) error
	show  func(v *View, m M)
}

func roleKind() Kind {
	return rbacKind[*pb.Role]{
		record.KindRole, pb.Kind_KIND_ROLE, rbac.CheckRole,
		func(v *View, tenant uint32, r *pb.Role) (err error) {
			r.Regions, err = sharedWith(v, rbac.Item{Tenant: tenant, Type: rbac.ItemRole, Name: r.GetName()}, r.GetRegions())
			return err
		},
		func(v *View, r *pb.Role) { r.Regions = v.policy.RegionNames(r.GetRegions()) },
	}.row()
}

func bindingKind() Kind {
	return rbacKind[*pb.Binding]{record.KindBinding, pb.Kind_KIND_BINDING, rbac.CheckBinding, storeBinding, showBinding}.row()
}

func (k rbacKind[M]) row() Kind {
	name := k.kind.Row()
	title := func(m M) string { return inTenant(m.GetTenant(), "").Tenant + "/" + m.GetName() }
	return Kind{
		Words{name.Name, name.Name, name.Plural, k.missing},
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		inPolicy,
		document[M]{"ResourceService/PutResource", title, k.check, false},
		Watch{k.event, k.kind, shownAs(k.shown)},
		Resource{rbac.CheckName, k.normal, k.put, k.shown, &apart{inTenant, k.at, "", k.remove}},
		nil,
	}
}

func (k rbacKind[M]) missing(keyName string) error {
	_, name, _ := rbac.SplitName(keyName)
	return fault.New(fault.NotFound, "there is no %s %q", k.kind.Name(), name)
}

func (k rbacKind[M]) at(v *View, in NamespaceKey) (record.Key, error) {
	tenant, err := v.PolicyTenant("tenant", in.Tenant)
	return rbac.Key(k.kind, tenant, ""), err
}

func (k rbacKind[M]) normal(m proto.Message) (proto.Message, error) {
	m.ProtoReflect().Clear(m.ProtoReflect().Descriptor().Fields().ByName("meta"))
	setString(m, "tenant", inTenant(m.(M).GetTenant(), "").Tenant)
	if b, ok := m.(*pb.Binding); ok {
		rbac.QualifyReferences(b)
	}
	return m, k.check(m.(M))
}

func (k rbacKind[M]) put(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	normal, err := k.normal(proto.Clone(m))
	if err != nil {
		return record.Op{}, nil, err
	}
	stored := proto.Clone(normal).(M)
	tenant, err := v.PolicyTenant(k.kind.Name()+".tenant", stored.GetTenant())
	if err != nil {
		return record.Op{}, nil, err
	}
	key := rbac.Key(k.kind, tenant, stored.GetName())
	if err := cmp.Or(v.policy.CheckHome(key), v.policy.CheckRoom(key, stored)); err != nil {
		return record.Op{}, nil, err
	}
	if err := k.store(v, tenant, stored); err != nil {
		return record.Op{}, nil, err
	}
	op, err := w.describe(key, 0, stored, c)
	return op, normal, err
}

func (k rbacKind[M]) remove(v *View, ref Ref, w Write) (record.Op, error) {
	key, err := k.at(v, ref.NamespaceKey)
	key.Name += ref.Name
	err = cmp.Or(err, v.policy.CheckHome(key))
	if err == nil && k.kind == record.KindRole {
		err = v.policy.CheckUnused(key)
	}
	return w.txn(0, record.ShardSystem, nil, []record.TxnOp{remove(key)}, nil), err
}

func (k rbacKind[M]) shown(v *View, in NamespaceKey, r *record.Record) proto.Message {
	var none M
	m := none.ProtoReflect().New().Interface().(M)
	if !r.Deleted && proto.Unmarshal(r.Value, m) != nil {
		return nil
	}
	m.ProtoReflect().Clear(m.ProtoReflect().Descriptor().Fields().ByName("meta")) // package rbac stores its own
	setString(m, "tenant", in.Tenant)
	_, name, _ := rbac.SplitName(r.Key.Name)
	setString(m, "name", name)
	if v != nil {
		k.show(v, m)
	}
	return m
}

func setString(m proto.Message, field protoreflect.Name, value string) {
	m.ProtoReflect().Set(m.ProtoReflect().Descriptor().Fields().ByName(field), protoreflect.ValueOfString(value))
}

func storeBinding(v *View, tenant uint32, b *pb.Binding) (err error) {
	if b.Regions, err = sharedWith(v, rbac.Item{Tenant: tenant, Type: rbac.ItemBinding, Name: b.GetName()}, b.GetRegions()); err != nil {
		return err
	}
	for i, s := range b.GetSubjects() {
		if err := v.ResolveSubject(valid.Indexed("binding.subjects", i), s); err != nil {
			return err
		}
	}
	return v.policy.CheckRoles(tenant, b)
}

// ResolveSubject replaces the region name in a subject with the region's ID.
func (v *View) ResolveSubject(field string, s *pb.Subject) error {
	subject := s.GetRegion()
	if subject == nil {
		return nil
	}
	if id, err := hex.DecodeString(subject.GetName()); err == nil && len(id) == 16 {
		return nil
	}
	if err := v.CheckRegionName(subject.GetName()); err != nil {
		return err
	}
	r, ok := v.RegionNamed(subject.GetName())
	if !ok {
		err := fault.New(fault.NotFound, "there is no region %q", subject.GetName()).
			WithHint("peer with that region first; `supercluster region peer ls` lists the regions")
		err.Field = field + ".region.name"
		return err
	}
	subject.Name = hex.EncodeToString(r.ID[:])
	return nil
}

// showBinding shows each region by its current name. A region that is not a peer keeps its ID.
func showBinding(v *View, b *pb.Binding) {
	b.Regions = v.policy.RegionNames(b.GetRegions())
	for _, s := range b.GetSubjects() {
		for r := range v.Regions() {
			if s.GetRegion().GetName() == hex.EncodeToString(r.ID[:]) {
				s.GetRegion().Name = r.Name
			}
		}
	}
}
