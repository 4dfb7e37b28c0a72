package xds

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/valid"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// sidecars are the resources that the sidecars of a tenant have beyond those of their group.
type sidecars struct {
	services map[registry.ServiceKey]*inboundService
	// guarded are the instances that enforce an access policy, and access and forged are caches for one step.
	guarded map[*inbound]struct{}
	access  map[registry.ServiceKey]ir.InboundAccess
	forged  map[registry.ServiceKey]bool
	// upstreams are by cluster.
	upstreams map[string]*upstream
	templates sidecar.Templates
	// lenders has, for a service with borrowers, the services that their sidecars run as.
	lenders map[registry.ServiceKey][]string
}

// ownSets are the wildcard sets of one sidecar.
type ownSets = [resources.Types]*wildcardSet

// inboundService is a service with connected sidecars that accept calls.
type inboundService struct {
	// policy and guards are kept only while several instances share them. Otherwise guards is nil between builds.
	policy intention.Policy
	guards *sidecar.Guards
	// guests are the gateways of other tenants that the policy admits. It depends on no other gateway.
	guests []registry.GatewayKey
	// enforces is the fingerprint of the policy, or 0 if it has not been needed.
	enforces uint64
	inbound  map[inboundKey]*inbound
}

// inboundKey identifies the sidecars of a service that get the same inbound resources.
type inboundKey struct {
	id        string
	bind, app netip.Addr
	// transparent and ipv6 are those of meshClaim. A transparent sidecar may have no id.
	transparent, ipv6 bool
}

func (c *client) inboundKey() inboundKey {
	return inboundKey{c.claim.instance, c.claim.bind, c.claim.app, c.claim.transparent, c.claim.ipv6}
}

// readAddresses reads the addresses that a sidecar uses instead of that of its instance.
func (c *meshClaim) readAddresses(n *corev3.Node) error {
	parse := func(key string) (netip.Addr, error) {
		text := metadata(n, key)
		addr, err := netip.ParseAddr(text)
		if text != "" && (err != nil || addr.Zone() != "") {
			return addr, fault.Field("node.metadata "+key, "%s is not an IP address", valid.Quote(text))
		}
		return addr.Unmap(), nil
	}
	var err error
	if c.bind, err = parse(resources.MetadataSidecarBind); err == nil {
		c.app, err = parse(resources.MetadataAppAddress)
	}
	return err
}

// inbound is the state of an instance whose sidecar is connected.
type inbound struct {
	service registry.ServiceKey
	key     inboundKey
	// borrowers are the instances of other services that the sidecar serves, by service.
	borrowers []borrower
	// redirected is nil unless the sidecar is transparent. It exists without a registration.
	redirected *sidecar.Redirected
	// instance is the last registration, or nil if that had no sidecar port. It outlives the record, so that
	// the sidecar keeps serving the callers that have not learned of the deregistration yet.
	instance *sidecar.Instance
	// record and definition are the messages from which it was made. Views share those that did not change.
	record     *pb.Instance
	definition *pb.Service
	// protocol is that of the default port, which can depend on other instances.
	protocol pb.Protocol
	// former is a sidecar port that the instance has just given up, or 0. Callers may not know that yet.
	former uint16
	// published are its resources.
	published []drop
	// ports are the numbers of the application's ports in record.
	ports []uint16
	// otherPorts are the TCP ports among them that belong to other Kubernetes Services.
	otherPorts []uint16
	// access are the access policies in force, and called the clusters that they need.
	access  []sidecar.Access
	called  []string
	clients map[*ownSets]*client
}

// attachSidecar returns the audience of a sidecar with a workload identity.
func (p *publisher) attachSidecar(mesh *ir.Mesh, ks *kindState, c *client) (*audience, error) {
	a := &audience{tenant: ks.tenant, release: func() {}}
	for t := range a.wildcards {
		a.wildcards[t] = newWildcardSet()
	}
	if c.listen.IsValid() || c.claim.transparent {
		var err error
		if a, err = p.attachToGroup(mesh, ks, c); err != nil {
			return nil, err
		}
	}
	if ks.sidecars.services == nil {
		ks.sidecars = sidecars{services: map[registry.ServiceKey]*inboundService{}, upstreams: map[string]*upstream{}}
		ks.sidecars.lenders, ks.sidecars.forged = map[registry.ServiceKey][]string{}, map[registry.ServiceKey]bool{}
		ks.sidecars.guarded, ks.sidecars.access = map[*inbound]struct{}{}, map[registry.ServiceKey]ir.InboundAccess{}
	}
	own := &ownSets{resources.Cluster: newWildcardSet(), resources.Listener: newWildcardSet()}
	var b batch
	p.joinInbound(&b, mesh, ks, c, own)
	p.joinUpstreams(&b, ks, c, own)
	p.cache.publish(ks.tenant, b)
	leaveGroup := a.release
	a.own, a.release = *own, func() {
		leaveGroup()
		p.leaveSidecar(ks, c, own)
	}
	return a, nil
}

func (p *publisher) joinInbound(b *batch, mesh *ir.Mesh, ks *kindState, c *client, own *ownSets) {
	if !c.claim.acceptsCalls() {
		return
	}
	k, key := c.namespace.Service(c.claim.service), c.inboundKey()
	s := ks.sidecars.services[k]
	if s == nil {
		s = &inboundService{inbound: map[inboundKey]*inbound{}}
		ks.sidecars.services[k] = s
	}
	if s.guards == nil {
		p.readPolicy(s, k)
	}
	if s.inbound[key] == nil {
		s.inbound[key] = &inbound{service: k, key: key, redirected: key.redirected(k), clients: map[*ownSets]*client{}}
		s.inbound[key].readBorrowers(p.view, mesh, mesh.Borrowers(k))
		ks.sidecars.noteLender(k, s.inbound[key])
	}
	in := s.inbound[key]
	in.clients[own] = c
	service, _ := p.view.Service(k)
	in.read(service, key, mesh)
	p.buildInbound(b, in, s, &ks.sidecars)
	s.trim()
}

// trim releases a policy that only one instance uses.
func (s *inboundService) trim() {
	if len(s.inbound) <= 1 {
		s.policy, s.guards = intention.Policy{}, nil
	}
}

// readPolicy reads the policy of a service, and reports whether sidecars may enforce it differently. A fingerprint
// costs more than the resources of one instance, so it is computed only if it can save building several.
func (p *publisher) readPolicy(s *inboundService, k registry.ServiceKey) (changed bool) {
	previous, before := s.policy, s.enforces
	s.policy = intention.For(p.view, p.trust, k)
	s.guards, s.guests = sidecar.NewGuards(s.policy), p.view.GuestGateways(k.In())
	if len(s.inbound) <= 1 {
		s.enforces = 0
		return true
	}
	if before == 0 {
		before = sidecar.Fingerprint(k, previous)
	}
	s.enforces = sidecar.Fingerprint(k, s.policy)
	return s.enforces != before
}

// leaveSidecar drops the resources that no other sidecar uses.
func (p *publisher) leaveSidecar(ks *kindState, c *client, own *ownSets) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b batch
	k, key := c.namespace.Service(c.claim.service), c.inboundKey()
	if s := ks.sidecars.services[k]; s != nil && s.inbound[key] != nil {
		in := s.inbound[key]
		if delete(in.clients, own); len(in.clients) == 0 {
			b.drops = append(b.drops, in.published...)
			delete(s.inbound, key)
			delete(ks.sidecars.guarded, in)
		}
		if len(s.inbound) == 0 {
			delete(ks.sidecars.services, k)
		}
	}
	p.leaveUpstreams(&b, ks, c, own)
	for t, set := range own {
		if set == nil {
			continue
		}
		for _, e := range set.members {
			b.members = append(b.members, membership{resources.Type(t), set, e.name, false})
		}
	}
	p.cache.publish(ks.tenant, b)
}

// stepSidecars builds what a change means for sidecars. It builds the resources of an instance only if
// its record, the definition of its service or the enforced policy changed.
func (p *publisher) stepSidecars(b *batch, mesh *ir.Mesh, ks *kindState, c registry.Changes, d ir.Diff) {
	clear(ks.sidecars.access)
	clear(ks.sidecars.forged)
	if len(ks.sidecars.services)+len(ks.sidecars.upstreams) == 0 {
		return
	}
	p.stepUpstreams(b, ks, c, d)
	sources := c.Regions || len(c.Gateways) > 0 // intentions name them
	keys, wide := targetedServices(c)
	keys = slices.AppendSeq(keys, maps.Keys(c.Services))
	lenders := p.touchedLenders(ks, c, keys)
	keys = slices.AppendSeq(keys, maps.Keys(lenders))
	if wide || sources {
		keys = slices.Collect(maps.Keys(ks.sidecars.services))
	}
	slices.SortFunc(keys, registry.ServiceKey.Compare)
	for _, k := range slices.Compact(keys) {
		s := ks.sidecars.services[k]
		if s == nil {
			continue
		}
		_, registered := c.Services[k]
		touched := p.policyTouched(c, k, s.guests)
		policy := touched && p.readPolicy(s, k)
		if !touched && !registered && len(lenders[k]) == 0 {
			continue
		}
		service, _ := p.view.Service(k)
		for key, in := range s.inbound {
			shared := len(lenders[k]) > 0 && in.readBorrowers(p.view, mesh, lenders[k])
			shared = shared || len(in.borrowers) > 0 && (touched || in.borrowersTargeted(c))
			ks.sidecars.noteLender(k, in)
			if !in.read(service, key, mesh) && !policy && !shared && (!touched || !p.readAccess(&ks.sidecars, in)) {
				continue
			}
			if s.guards == nil {
				p.readPolicy(s, k)
			}
			p.buildInbound(b, in, s, &ks.sidecars)
		}
		s.trim()
	}
	p.stepInboundAccess(b, &ks.sidecars, c, d)
}

// policyTouched reports whether the result of intention.For may have changed, given the guests that it had.
func (p *publisher) policyTouched(c registry.Changes, k registry.ServiceKey, guests []registry.GatewayKey) bool {
	return c.Regions || targeted(c, k) || len(c.Gateways) > 0 && !slices.Equal(guests, p.view.GuestGateways(k.In()))
}

// targetedServices returns the services whose own policies or intentions changed. wide is set if the change may
// concern others too.
func targetedServices(c registry.Changes) (keys []registry.ServiceKey, wide bool) {
	wide = c.All || c.Tenancy
	for t := range c.Targets {
		if t.Kind == pb.TargetKind_TARGET_KIND_SERVICE {
			keys = append(keys, t.Service(t.Name))
		}
		wide = wide || t.Kind == pb.TargetKind_TARGET_KIND_NAMESPACE || t.Kind == pb.TargetKind_TARGET_KIND_TENANT
	}
	return keys, wide
}

// targeted reports whether the policies or intentions of a service may have changed.
func targeted(c registry.Changes, k registry.ServiceKey) bool {
	targets := [...]registry.TargetKey{
		registry.ForTenant(k.Tenant), k.In().Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""), k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name),
	}
	return c.All || c.Tenancy || slices.ContainsFunc(targets[:], func(t registry.TargetKey) bool {
		_, changed := c.Targets[t]
		return changed
	})
}

// read takes over the current registration, and reports whether it changed. The service may be nil.
func (in *inbound) read(s *registry.ServiceView, key inboundKey, mesh *ir.Mesh) (changed bool) {
	if s == nil {
		return false
	}
	i, former, ok := mesh.OwnInstance(s, key.id)
	protocol, _ := s.Protocol("")
	if !ok || i.Instance.GetIdentity() != "" ||
		i.Instance == in.record && protocol == in.protocol && s.Definition == in.definition && former == in.former {
		return false
	}
	in.protocol, in.ports = protocol, registry.PortNumbers(s, i)
	in.otherPorts = intention.OtherTCPPorts(s, i)
	in.record, in.definition, in.former = i.Instance, s.Definition, former
	in.instance = instanceOf(s, i, key, cmp.Or(uint16(i.Instance.GetSidecarPort()), former))
	if in.redirected != nil {
		declarePorts(in.redirected, s, i)
	}
	return true
}

// buildInbound builds the resources of an instance, and drops those that it no longer has. If they are
// invalid it drops all, because the last valid ones may allow what the policy denies.
func (p *publisher) buildInbound(b *batch, in *inbound, s *inboundService, all *sidecars) {
	p.readAccess(all, in)
	in.shareClusters(b)
	policy, registered, redirected := s.policy, in.instance, in.redirected
	if len(in.borrowers) > 0 {
		policy, registered, redirected = p.withBorrowers(in, s.policy)
	}
	now := p.buildRedirected(b, redirected, policy, in.access)
	if registered != nil {
		instance := *registered
		instance.Policy, instance.Guards, instance.Dialect, instance.Access = policy, s.guards, p.dialect, in.access
		built, listeners, err := in.build(&instance, &all.templates)
		if err != nil {
			p.stats.invalid.Add(1)
			p.log.Error("xds: the configuration of a sidecar port is invalid; closing the port",
				"service", instance.Service.Name, "instance", instance.ID, "error", err)
		} else {
			now = append(now, p.putInbound(b, built, listeners...)...)
		}
	}
	for _, old := range in.published {
		if !slices.Contains(now, old) {
			b.drops = append(b.drops, old)
		}
	}
	in.published = now
	for own := range in.clients {
		for _, r := range now {
			if set := own[r.typ]; set != nil {
				b.members = append(b.members, membership{r.typ, set, r.name, true})
			}
		}
	}
}

// putInbound adds resources to a batch, and returns their names.
func (p *publisher) putInbound(b *batch, built sidecar.Inbound, listeners ...*resources.Resource) (names []drop) {
	for t, list := range [...][]*resources.Resource{resources.Cluster: built.Clusters, resources.Listener: listeners, resources.Route: built.Routes} {
		for _, r := range list {
			p.put(b, resources.Type(t))(r, nil)
			names = append(names, drop{resources.Type(t), r.Name})
		}
	}
	return names
}

// build returns the resources of the instance, and the listeners of its current and its former port.
func (in *inbound) build(instance *sidecar.Instance, templates *sidecar.Templates) (sidecar.Inbound, []*resources.Resource, error) {
	built, err := templates.Build(instance)
	if err != nil || in.former == 0 || in.former == instance.Listen.Port() {
		return built, []*resources.Resource{built.Listener}, err
	}
	moved := *instance
	moved.Listen = netip.AddrPortFrom(moved.Listen.Addr(), in.former)
	old, err := templates.Build(&moved)
	return built, []*resources.Resource{built.Listener, old.Listener}, err
}

// instanceOf describes a registered instance with a sidecar port; nil if that is 0.
func instanceOf(s *registry.ServiceView, i *registry.InstanceView, key inboundKey, port uint16) *sidecar.Instance {
	if port == 0 {
		return nil
	}
	out := &sidecar.Instance{Service: s.Key, ID: key.id, Listen: netip.AddrPortFrom(cmp.Or(key.bind, i.Addr), port), TLS: s.Definition.GetTls()}
	out.ProxyProtocol, out.Private = s.Definition.GetProxyProtocol(), s.Definition.GetPrivateConnections()
	out.HTTP = ir.HTTPOptionsOf(s.Definition)
	if key.transparent {
		out.Variant, out.Transparent = key.transparentVariant(), true
	} else if key != (inboundKey{id: key.id}) {
		out.Variant = out.Listen.Addr().String() + "-" + cmp.Or(key.app, i.Addr).String()
	}
	for _, name := range append([]string{""}, s.Ports()...) {
		// A definition from another region may name the sidecar port, to which the sidecar must not forward.
		if number, ok := s.Port(i, name); ok && number != port {
			protocol, _ := s.Protocol(name)
			out.Ports = append(out.Ports, sidecar.Port{Name: name, Addr: netip.AddrPortFrom(cmp.Or(key.app, i.Addr), number), Protocol: protocol})
		}
	}
	return out
}
