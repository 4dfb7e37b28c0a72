package intention

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"uuid"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/policy"
	"supercluster/registry/workload"
)

// state is the Consul form of the intentions of a namespace. It is immutable.
type state struct {
	ns      registry.NamespaceKey
	records []*registry.IntentionView
	// policy is the mesh policy for the namespace, or nil.
	policy *registry.PolicyView
	// items are in order of precedence.
	items []*item
	index uint64
}

// recordsOf returns a state without items.
func recordsOf(v *registry.View, ns registry.NamespaceKey) *state {
	s := &state{ns: ns, records: slices.Collect(v.Intentions(ns)), index: max(v.At().Data, 1)}
	for p := range v.TrafficPoliciesFor(record.KindMesh, ns.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, "")) {
		if s.policy == nil || defaultAction(p) == deny || defaultAction(s.policy) == 0 {
			s.policy = p
		}
	}
	return s
}

func sameVersion(a, b *registry.IntentionView) bool {
	return a.Meta == b.Meta && a.Origin == b.Origin && a.Message.GetName() == b.Message.GetName()
}

func defaultAction(p *registry.PolicyView) pb.IntentionAction {
	return p.Policy.(*pb.MeshPolicy).GetDefaultAction()
}

// pair identifies an intention in its namespace, by native names.
type pair struct{ source, destination string }

func pairOf(in *wire.Intention, ns registry.NamespaceKey) pair {
	p := pair{sourceOf(in, ns), nativeName(in.DestinationName)}
	if in.SourcePeer != "" {
		p.source += "@" + in.SourcePeer
	}
	return p
}

// decode fills in the items. It omits audits and unreadable allows, which decide nothing.
func (s *state) decode() {
	byPair := map[pair]*item{}
	for _, r := range s.records {
		if a := r.Message.GetAction(); a == intention.Audit || a == allow && !intention.Readable(r.Message) {
			continue
		}
		x := s.named(r.Message)
		if p := pairOf(&x.Intention, s.ns); byPair[p] == nil {
			byPair[p], s.items = x, append(s.items, x)
		} else {
			x = byPair[p]
		}
		x.records = append(x.records, r)
	}
	for _, x := range s.items {
		x.describe()
	}
	if p := s.policy; p != nil && actionNames[defaultAction(p)] != "" {
		x := s.named(&pb.Intention{Source: wildcard, Destination: wildcard})
		x.policy, x.Action, x.Indexes = p, actionNames[defaultAction(p)], wire.Indexes{CreateIndex: p.CreateRevision, ModifyIndex: p.ModifyRevision}
		s.items = append(s.items, x)
	}
	slices.SortFunc(s.items, func(a, b *item) int {
		return cmp.Or(cmp.Compare(b.Precedence, a.Precedence), cmp.Compare(a.SourceNS, b.SourceNS), cmp.Compare(a.SourceName, b.SourceName),
			cmp.Compare(a.DestinationName, b.DestinationName), cmp.Compare(a.ID, b.ID))
	})
}

// named returns an item with the source, the destination, the precedence and the derived ID of an intention.
func (s *state) named(m *pb.Intention) *item {
	source, err := workload.ParseSource("", m.GetSource())
	if err != nil { // such a deny applies to everyone
		source.Name.Name = wildcard
	}
	x := &item{Intention: wire.Intention{
		SourceNS: cmp.Or(source.Namespace, s.ns.Namespace), SourceName: source.Short(), SourcePeer: source.Region, SourceType: "consul",
		DestinationNS: s.ns.Namespace, DestinationName: m.GetDestination(), Precedence: 9,
	}}
	if source.Tenant != "" && source.Tenant != s.ns.Tenant {
		x.SourcePartition, x.DestinationPartition = source.Tenant, s.ns.Tenant
	}
	if x.SourceName == wildcard {
		x.Precedence--
	}
	if x.DestinationName == wildcard {
		x.Precedence -= 3
	}
	x.ID = derivedID(s.ns, pairOf(&x.Intention, s.ns))
	return x
}

// derivedID is the ID of an intention that has none stored.
func derivedID(ns registry.NamespaceKey, p pair) string {
	b := sha256.Sum256([]byte(strings.Join([]string{ns.Tenant, ns.Namespace, p.source, p.destination}, " ")))
	return uuid.UUID(b[:16]).String()
}

// describe fills in an item from its records.
func (x *item) describe() {
	order := func(r *registry.IntentionView) (n int) { // as sidecars evaluate them
		if r.Message.GetSource() == wildcard {
			n = 2
		}
		if r.Message.GetAction() == allow {
			n++
		}
		return n
	}
	slices.SortStableFunc(x.records, func(a, b *registry.IntentionView) int { return order(a) - order(b) })
	var fields policy.ConsulFields
	x.CreateIndex = x.records[0].CreateRevision
	for _, r := range x.records {
		x.CreateIndex, x.ModifyIndex = min(x.CreateIndex, r.CreateRevision), max(x.ModifyIndex, r.ModifyRevision)
		x.Description = cmp.Or(x.Description, r.Message.GetDescription())
		if r.Message.GetConsul() != nil && intention.Readable(r.Message) {
			fields, _ = policy.ConsulFieldsOf(r.Message) // Readable has decoded them
			x.keptID = r.Message.GetConsul().GetId()
		}
	}
	x.ID, x.SourceName, x.DestinationName = cmp.Or(x.keptID, x.ID), cmp.Or(fields.SourceName, x.SourceName), cmp.Or(fields.DestinationName, x.DestinationName)
	x.Meta, x.entryMeta, x.position, x.CreatedAt, x.UpdatedAt = fields.Meta, fields.EntryMeta, fields.Position, fields.CreatedAt, fields.UpdatedAt
	if x.Permissions = writtenPermissions(fields.Permissions, x.records); x.Permissions != nil {
		return
	}
	for n, r := range x.records {
		m := r.Message
		if !intention.Readable(m) {
			m = &pb.Intention{Action: deny}
		}
		if n == 0 && len(m.GetHttp()) == 0 {
			x.Action = actionNames[m.GetAction()]
			return
		}
		if x.Permissions = append(x.Permissions, permissionsOf(m)...); len(m.GetHttp()) == 0 {
			return
		}
	}
}

// writtenPermissions returns the stored permissions if the records are exactly their translation.
func writtenPermissions(stored json.RawMessage, records []*registry.IntentionView) (all []wire.Permission) {
	if json.Unmarshal(stored, &all) != nil || len(all) == 0 {
		return nil
	}
	parts, err := partsOf("", all)
	if err != nil || len(parts) != len(records) {
		return nil
	}
	for _, want := range parts {
		want.Source, want.Destination = records[0].Message.GetSource(), records[0].Message.GetDestination()
		if policy.NormalizeIntention(want) != nil || !slices.ContainsFunc(records, func(r *registry.IntentionView) bool {
			m := r.Message
			return intention.Readable(m) && proto.Equal(want, &pb.Intention{Source: m.GetSource(), Destination: m.GetDestination(), Action: m.GetAction(), Http: m.GetHttp()})
		}) {
			return nil
		}
	}
	return all
}

func (s *state) find(is func(*item) bool) *item {
	if n := slices.IndexFunc(s.items, is); n >= 0 {
		return s.items[n]
	}
	return nil
}

func (s *state) withID(id string) *item {
	return s.find(func(x *item) bool { return strings.EqualFold(x.ID, id) })
}

// like returns the item with the source and the destination of an intention, or nil.
func (s *state) like(in *wire.Intention) *item {
	p := pairOf(in, s.ns)
	return s.find(func(x *item) bool { return pairOf(&x.Intention, s.ns) == p })
}

// to returns the items with a destination.
func (s *state) to(destination string) []*item {
	name := nativeName(destination)
	return slices.DeleteFunc(slices.Clone(s.items), func(x *item) bool { return nativeName(x.DestinationName) != name })
}
