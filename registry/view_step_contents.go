package registry

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/tree"
	"supercluster/xds/vip"
)

// contentsStep is the copy of a namespace that a step writes to.
type contentsStep struct {
	*contents
	steps map[string]*serviceStep
	order []*serviceStep // as they were touched

	// changedNodes are the catalog nodes that their instances do not show yet.
	changedNodes []nodeChange

	// What the step has a copy of; services and index it always has.
	ownsOrphans, ownsPolicies, ownsSummaries bool
}

func (p *contentsStep) ownOrphans() {
	if !p.ownsOrphans {
		p.orphans, p.ownsOrphans = tree.Fork(p.orphans), true
	}
}

func (p *contentsStep) ownPolicies() {
	if !p.ownsPolicies {
		p.policies, p.targets, p.ownsPolicies = tree.Fork(p.policies), tree.Fork(p.targets), true
		p.intentions = tree.ForkSet(p.intentions)
	}
}

func (p *contentsStep) ownSummaries() {
	if !p.ownsSummaries {
		p.summaries, p.ownsSummaries = tree.Fork(p.summaries), true
	}
}

// contents gives the step's copy of a namespace, made at its first use.
func (s *step) contents(id namespaceIDs) *contentsStep {
	if p, ok := s.contentsByID[id.packed()]; ok {
		return p
	}
	c := &contents{id: id}
	if old, ok := tree.Of(s.next.contentsByID).Get(id.packed()); ok {
		*c = *old
		c.services = tree.Fork(old.services)
		c.index = index{tree.Fork(old.index.keys)}
	} else {
		c.services = &tree.Map[string, *ServiceView]{}
		c.orphans = &tree.Map[string, *InstanceView]{}
		c.policies = &tree.Map[string, policyView]{}
		c.targets = &tree.Map[string, struct{}]{}
		c.intentions = tree.NewSet(byDestination)
		c.summaries = &tree.Map[string, []*SummaryView]{}
		c.index = index{&tree.Map[string, struct{}]{}}
	}
	tree.Of(s.next.contentsByID).Set(id.packed(), c)
	p := &contentsStep{contents: c, steps: map[string]*serviceStep{}}
	s.contentsByID[id.packed()] = p
	s.order = append(s.order, p)
	return p
}

// publish stores the services that were touched. One without instances and definition does not exist.
func (s *step) publish(p *contentsStep) {
	for _, t := range p.order {
		var old *ServiceView
		var was, now ServiceKey
		if len(t.view.Instances) == 0 && t.view.Definition == nil {
			old, _ = tree.Of(p.services).Delete(t.view.Key.Name)
		} else {
			old, _ = tree.Of(p.services).Set(t.view.Key.Name, t.view)
			now = t.view.Key
		}
		if old != nil {
			was = old.Key
		}
		s.claimAddress(p.id.tenant, was, now)
	}
}

// claimAddress updates the virtual addresses for a changed service. A key has no tenant while the
// service or its namespace does not exist.
func (s *step) claimAddress(tenant uint32, was, now ServiceKey) {
	claim := func(k ServiceKey) (vip.Slot, vip.Service) {
		service := vip.Service{Namespace: k.Namespace, Name: k.Name}
		return vip.SlotOf(tenant, vip.Preferred(k.Tenant, service)), service
	}
	if was != now && was.Tenant != "" {
		s.changeAddresses(tenant).Release(claim(was))
	}
	if was != now && now.Tenant != "" {
		s.changeAddresses(tenant).Claim(claim(now))
	}
	if was == now && s.next.virtual.HasShared() {
		// Until a collision is settled, the owner depends on the age of the services' records.
		if at, _ := claim(now); len(s.next.virtual.Contenders(at)) > 0 {
			s.changeAddresses(tenant)
		}
	}
}

// changeAddresses notes a change in a tenant, and returns the step's copy of the virtual addresses.
func (s *step) changeAddresses(tenant uint32) *vip.Table {
	if !s.ownsVirtual {
		s.next.virtual, s.ownsVirtual = s.next.virtual.Fork(), true
	}
	name, _ := s.next.TenantName(tenant)
	addKey(&s.changes.Addresses, name)
	return s.next.virtual
}

// peek shows a service as it is in this step.
func (p *contentsStep) peek(name string) (*ServiceView, bool) {
	if t, ok := p.steps[name]; ok {
		return t.view, true
	}
	return tree.Of(p.services).Get(name)
}

// slot names an instance within a namespace.
type slot struct {
	scope       uint32
	service, id string
}

func slotOf(k InstanceKey) slot { return slot{k.Scope, k.Service.Name, k.ID} }

// packed gives a slot as a map key.
func (at slot) packed() string {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 5+len(at.service)+len(at.id)), at.scope)
	return string(append(append(append(b, at.service...), '/'), at.id...))
}

// slot finds what there is of an instance: itself, or checks and statuses that wait for it.
func (p *contentsStep) slot(at slot) (*InstanceView, bool) {
	if sv, ok := p.peek(at.service); ok {
		if i, ok := sv.InstanceIn(at.scope, at.id); ok {
			return i, true
		}
	}
	if tree.Of(p.orphans).Len() == 0 {
		return nil, false
	}
	return tree.Of(p.orphans).Get(at.packed())
}

// serviceStep is the copy of a service that a step writes to.
type serviceStep struct {
	view *ServiceView
	// owned: the list of instances is a copy too.
	owned bool
}

// service gives the step's copy of a service, made at its first use, changed at a revision.
func (p *contentsStep) service(name string, revision uint64) *serviceStep {
	t, ok := p.steps[name]
	if !ok {
		t = &serviceStep{view: &ServiceView{Key: p.key.Service(name)}}
		if old, ok := tree.Of(p.services).Get(name); ok {
			*t.view = *old
		}
		p.steps[name] = t
		p.order = append(p.order, t)
	}
	t.view.Revision = max(t.view.Revision, revision)
	return t
}

func (t *serviceStep) own() {
	if !t.owned {
		t.view.Instances, t.owned = slices.Clone(t.view.Instances), true
	}
}

// replace puts an instance in the place of another of the same key; either may be nil.
func (t *serviceStep) replace(was, now *InstanceView) {
	t.own()
	v := t.view
	switch {
	case was == nil:
		at, _ := v.find(now.Key.Scope, now.Key.ID)
		v.Instances = slices.Insert(v.Instances, at, now)
	case now == nil:
		at, _ := v.find(was.Key.Scope, was.Key.ID)
		v.Instances = slices.Delete(v.Instances, at, at+1)
	default:
		at, _ := v.find(now.Key.Scope, now.Key.ID)
		v.Instances[at] = now
	}
	v.add(was, -1)
	v.add(now, 1)
	if was == nil || now == nil || was.Instance != now.Instance {
		t.count(was, -1)
		t.count(now, 1)
	}
}

// count adds the labels of an instance n times.
func (t *serviceStep) count(i *InstanceView, n int) {
	if i == nil {
		return
	}
	for _, tag := range i.Instance.GetTags() {
		t.view.tags = t.view.tags.add(tag, n)
	}
	if zone := i.Instance.GetZone(); zone != "" {
		t.view.zones = t.view.zones.add(zone, n)
	}
	for _, port := range sortedKeys(i.Instance.GetPorts()) {
		t.view.ports = t.view.ports.add(port, n)
	}
}

// rekey gives everything in a namespace its names anew, after the namespace or its tenant came, went or was made
// again. The store creates them before what they hold, so this is rare.
func (p *contentsStep) rekey(key NamespaceKey) {
	p.key = key
	names := tree.Of(p.services).Keys()
	for _, t := range p.order {
		names = append(names, t.view.Key.Name)
	}
	for _, name := range names {
		p.rekeyService(name)
	}
	p.ownOrphans()
	for _, name := range tree.Of(p.orphans).Keys() {
		i, _ := tree.Of(p.orphans).Get(name)
		c := *i
		c.Key.Service.Tenant, c.Key.Service.Namespace = key.Tenant, key.Namespace
		tree.Of(p.orphans).Set(name, &c)
	}
	p.ownPolicies()
	for _, at := range tree.Of(p.policies).Keys() {
		old, _ := tree.Of(p.policies).Get(at)
		now := old.in(key)
		tree.Of(p.policies).Set(at, now)
		if i, ok := now.(*packedIntention); ok {
			tree.Items(p.intentions).Set(i)
		}
	}
}

func (p *contentsStep) rekeyService(name string) {
	t := p.service(name, 0)
	t.own()
	t.view.Key = p.key.Service(name)
	if d := t.view.Definition; d != nil {
		d = proto.CloneOf(d)
		d.Tenant, d.Namespace = p.key.Tenant, p.key.Namespace
		t.view.Definition = d
	}
	for at, i := range t.view.Instances {
		c := *i
		c.Key.Service, c.Instance = t.view.Key, proto.CloneOf(i.Instance)
		c.Instance.Tenant, c.Instance.Namespace = p.key.Tenant, p.key.Namespace
		t.view.Instances[at] = &c
		p.renamed(&c)
	}
}
