package registry

import (
	"encoding/binary"
	"maps"

	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/consulname"
)

// step builds the next view. It copies what it writes, once, and shares the rest with the view before; a service
// that many commits touch is copied once for all of them.
type step struct {
	// building is set for the step of a Builder, whose changes nobody reads.
	building bool

	next         *View
	contentsByID map[uint64]*contentsStep
	order        []*contentsStep // as they were touched
	changes      Changes

	// renamed are the aliases of regions whose name differs from the view before.
	renamed []uint32
	// What the step has a copy of; most steps need neither.
	ownsSystem, ownsUndecodable, ownsPolicy, ownsVirtual bool
}

// begin starts a step from a view. Copying a map takes constant time: its nodes are copied when written.
func begin(v *View) *step {
	next := *v
	next.contentsByID = tree.Fork(v.contentsByID)
	return &step{next: &next, contentsByID: map[uint64]*contentsStep{}}
}

// ownSystem copies the maps of tenants, namespaces and nodes before the first write to one of them.
func (s *step) ownSystem() {
	if s.ownsSystem {
		return
	}
	s.ownsSystem = true
	v := s.next
	v.tenants, v.tenantNames, v.namespaces, v.nodes = tree.Fork(v.tenants), tree.Fork(v.tenantNames), tree.Fork(v.namespaces), tree.Fork(v.nodes)
}

// mark notes whether a record is kept out of the view.
func (s *step) mark(k record.Key, bad bool) {
	if !bad && tree.Of(s.next.undecodable).Len() == 0 {
		return
	}
	if !s.ownsUndecodable {
		s.next.undecodable, s.ownsUndecodable = tree.Fork(s.next.undecodable), true
	}
	if bad {
		tree.Of(s.next.undecodable).Set(packed(k), struct{}{})
	} else {
		tree.Of(s.next.undecodable).Delete(packed(k))
	}
}

// finish ends the step; it must not be used afterwards.
func (s *step) finish() (*View, Changes) {
	s.relabel()
	for _, p := range s.order {
		s.settleNodes(p)
		s.publish(p)
		if p.isEmpty() {
			tree.Of(s.next.contentsByID).Delete(p.id.packed())
		}
	}
	return s.next, s.changes
}

func (s *step) commit(c *record.Commit) {
	if c.Position.Revision <= s.next.at.Of(c.Position.Shard) {
		return
	}
	for i := range c.Events {
		if e := &c.Events[i]; e.Type == record.EventPut {
			s.put(&e.Record)
		} else {
			s.remove(e.Record.Key, c.Position.Revision)
		}
	}
	s.next.at = s.next.at.With(c.Position.Shard, c.Position.Revision)
}

// put takes a record in. One that cannot be decoded counts as absent, also if there was a good one before it.
func (s *step) put(r *record.Record) {
	in := &KindOf(r.Key.Kind).View
	if !in.shows(&r.Key) {
		return
	}
	if r.Key.Shard == record.ShardSystem {
		s.ownSystem()
	}
	ok := in.set(s, r)
	if !ok {
		s.remove(r.Key, r.ModifyRevision)
	}
	s.mark(r.Key, !ok)
}

// remove takes a record out, decodable or not.
func (s *step) remove(k record.Key, revision uint64) {
	in := &KindOf(k.Kind).View
	if !in.shows(&k) {
		return
	}
	s.mark(k, false)
	if k.Shard == record.ShardSystem {
		s.ownSystem()
	}
	in.remove(s, k, revision)
}

// packed gives a key as a map key.
func packed(k record.Key) string {
	b := make([]byte, 0, 18+len(k.Name))
	b = binary.BigEndian.AppendUint32(b, k.Shard)
	b = binary.BigEndian.AppendUint32(b, k.Tenant)
	b = binary.BigEndian.AppendUint32(b, k.Namespace)
	b = binary.BigEndian.AppendUint16(b, uint16(k.Kind))
	b = binary.BigEndian.AppendUint32(b, k.Scope)
	return string(append(b, k.Name...))
}

// contentsOf gives the step's copy of the namespace of a record.
func (s *step) contentsOf(k *record.Key) *contentsStep {
	return s.contents(namespaceIDs{k.Tenant, k.Namespace})
}

func (s *step) setNode(r *record.Record) bool {
	n, ok := decodeNode(r)
	if ok {
		tree.Of(s.next.nodes).Set(n.GetName(), n)
		s.changes.Nodes = true
	}
	return ok
}

func (s *step) removeNode(k record.Key, _ uint64) {
	if _, was := tree.Of(s.next.nodes).Delete(k.Name); was {
		s.changes.Nodes = true
	}
}

func (s *step) setDefinition(r *record.Record) bool {
	p := s.contentsOf(&r.Key)
	d, ok := decodeService(r, p.key)
	if !ok {
		return false
	}
	t := p.service(r.Key.Name, r.ModifyRevision)
	t.view.Definition, t.view.DefinitionMeta, t.view.DefinitionOrigin = d, metaOf(r), originOf(r)
	s.touched(p, r.Key.Name)
	return true
}

func (s *step) removeDefinition(k record.Key, revision uint64) {
	p := s.contentsOf(&k)
	if sv, ok := p.peek(k.Name); ok && sv.Definition != nil {
		t := p.service(k.Name, revision)
		t.view.Definition, t.view.DefinitionMeta, t.view.DefinitionOrigin = nil, Meta{}, nil
		s.touched(p, k.Name)
	}
}

func (s *step) setInstance(r *record.Record) bool {
	p := s.contentsOf(&r.Key)
	i, ok := decodeInstance(r, p.key)
	if !ok {
		return false
	}
	i.Instance.Region = s.label(i.Key.Scope, i.Origin)
	at := slotOf(i.Key)
	if was, ok := p.slot(at); ok {
		i.parts = was.parts
	}
	i.Node = p.nodeOf(i)
	i.settle()
	s.setSlot(p, at, r.ModifyRevision, i)
	return true
}

// removeInstance takes an instance out; checks that are still there wait for their own removal, or for it to
// come back.
func (s *step) removeInstance(k record.Key, revision uint64) {
	p := s.contentsOf(&k)
	service, id, ok := SplitInstanceName(k.Name)
	if !ok {
		return
	}
	at := slot{k.Scope, service, id}
	was, ok := p.slot(at)
	if !ok || was.Instance == nil {
		return
	}
	s.setSlot(p, at, revision, &InstanceView{Key: was.Key, ids: was.ids, parts: was.parts})
}

func (s *step) setCheck(r *record.Record) bool {
	p := s.contentsOf(&r.Key)
	service, id, check, ok := splitCheck(r)
	if !ok {
		return false
	}
	c, ok := decodeCheck(r, check)
	if !ok {
		return false
	}
	s.changePart(p, slot{r.Key.Scope, service, id}, check, r.ModifyRevision, func(x *part) {
		x.check, x.meta, x.checkAt = c, metaOf(r), writtenAt(r)
		x.tenantBound = r.Attributes.Flags&checkTenantBound != 0
	})
	return true
}

func (s *step) removeCheck(k record.Key, revision uint64) {
	p := s.contentsOf(&k)
	if service, id, check, ok := SplitCheckName(k.Name); ok {
		s.changePart(p, slot{k.Scope, service, id}, check, revision, func(x *part) { x.check, x.meta, x.checkAt = nil, Meta{}, written{} })
	}
}

func (s *step) setStatus(r *record.Record) bool {
	p := s.contentsOf(&r.Key)
	service, id, check, ok := splitCheck(r)
	if !ok {
		return false
	}
	status, ok := decodeStatus(r, check)
	if !ok {
		return false
	}
	s.changePart(p, slot{r.Key.Scope, service, id}, check, r.ModifyRevision, func(x *part) {
		x.status, x.statusAt = status, writtenAt(r)
	})
	return true
}

func (s *step) removeStatus(k record.Key, revision uint64) {
	p := s.contentsOf(&k)
	if service, id, check, ok := SplitCheckName(k.Name); ok {
		s.changePart(p, slot{k.Scope, service, id}, check, revision, func(x *part) { x.status, x.statusAt = nil, written{} })
	}
}

// changePart changes what there is of one check. The instance need not be there (yet).
func (s *step) changePart(p *contentsStep, at slot, check string, revision uint64, change func(*part)) {
	was, ok := p.slot(at)
	if !ok {
		was = &InstanceView{Key: p.key.Service(at.service).InstanceIn(at.scope, at.id), ids: p.id}
	}
	s.setSlot(p, at, revision, was.withPart(check, change))
}

// setSlot puts what there is of an instance where it belongs: into its service, among the orphans, or nowhere.
func (s *step) setSlot(p *contentsStep, at slot, revision uint64, now *InstanceView) {
	was, _ := p.slot(at)
	if now.Instance == nil && len(now.parts) > 0 {
		p.ownOrphans()
		tree.Of(p.orphans).Set(at.packed(), now)
	} else if tree.Of(p.orphans).Len() > 0 {
		p.ownOrphans()
		tree.Of(p.orphans).Delete(at.packed())
	}
	was, now = present(was), present(now)
	if was == nil && now == nil {
		return
	}
	p.service(at.service, revision).replace(was, now)
	p.index.replace(was, now)
	if at.service == consulname.NodeService {
		p.changedNodes = append(p.changedNodes, nodeChange{at, revision})
	}
	s.touched(p, at.service)
	switch {
	case was == nil:
		s.next.instances++
	case now == nil:
		s.next.instances--
	}
}

// present gives an instance whose record is there, else nil.
func present(i *InstanceView) *InstanceView {
	if i == nil || i.Instance == nil {
		return nil
	}
	return i
}

// touched notes a service as changed; what nobody can name yet is no change.
func (s *step) touched(p *contentsStep, service string) {
	if p.key != (NamespaceKey{}) {
		s.changes.service(p.key.Service(service))
	}
}

// Changes says what differs between two views. Summaries are no part of it: see SummaryView.
type Changes struct {
	// All: everything may differ, and the other fields do not tell.
	All bool
	// Services whose definition, instances or health differ, gone ones included.
	Services map[ServiceKey]struct{}
	// Routes that differ, gone ones included.
	Routes map[RouteKey]struct{}
	// Gateways that differ, gone ones included.
	Gateways map[GatewayKey]struct{}
	// Targets are what traffic policies that differ are or were for.
	Targets map[TargetKey]struct{}
	// Consumers that differ, gone ones included.
	Consumers map[ConsumerKey]struct{}
	// Addresses has the tenants whose frontends or virtual addresses may differ.
	Addresses map[string]struct{}
	// Tenancy: tenants or namespaces came, went or changed.
	Tenancy bool
	// Nodes: the servers of the region differ.
	Nodes bool
	// Regions: what is known of this region or its peers differs.
	Regions bool
	// Policy is set if roles, bindings, tokens or access settings differ.
	Policy bool
	// Queries is set if prepared queries differ.
	Queries bool
	// Discoveries is set if discovery resources differ.
	Discoveries bool
	// Drains is set if the drains of regions and zones differ.
	Drains bool
	// Challenges is set if ACME challenges differ.
	Challenges bool
}

// IsEmpty reports whether nothing changed.
func (c *Changes) IsEmpty() bool {
	return !c.All && !c.Tenancy && !c.Nodes && !c.Regions && len(c.Services) == 0 && len(c.Routes) == 0 && len(c.Gateways) == 0 && len(c.Targets) == 0 &&
		len(c.Consumers) == 0 && len(c.Addresses) == 0 && !c.Policy && !c.Queries && !c.Discoveries && !c.Drains && !c.Challenges
}

// Merge adds the changes of a later step. o stays as it is and is not kept.
func (c *Changes) Merge(o Changes) {
	c.All = c.All || o.All
	c.Tenancy = c.Tenancy || o.Tenancy
	c.Nodes = c.Nodes || o.Nodes
	c.Policy = c.Policy || o.Policy
	c.Queries = c.Queries || o.Queries
	c.Discoveries = c.Discoveries || o.Discoveries
	c.Drains = c.Drains || o.Drains
	c.Challenges = c.Challenges || o.Challenges
	c.Regions = c.Regions || o.Regions
	mergeKeys(&c.Services, o.Services)
	mergeKeys(&c.Routes, o.Routes)
	mergeKeys(&c.Gateways, o.Gateways)
	mergeKeys(&c.Targets, o.Targets)
	mergeKeys(&c.Consumers, o.Consumers)
	mergeKeys(&c.Addresses, o.Addresses)
}

// mergeKeys adds keys to a set that may be nil.
func mergeKeys[K comparable](into *map[K]struct{}, keys map[K]struct{}) {
	if *into == nil {
		*into = maps.Clone(keys)
		return
	}
	maps.Copy(*into, keys)
}

func addKey[K comparable](into *map[K]struct{}, k K) {
	if *into == nil {
		*into = map[K]struct{}{}
	}
	(*into)[k] = struct{}{}
}

func (c *Changes) service(k ServiceKey) { addKey(&c.Services, k) }

func (c *Changes) route(k RouteKey) { addKey(&c.Routes, k) }

func (c *Changes) gateway(k GatewayKey) { addKey(&c.Gateways, k) }

func (c *Changes) target(k TargetKey) { addKey(&c.Targets, k) }
