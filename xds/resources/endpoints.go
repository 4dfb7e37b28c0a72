package resources

import (
	"cmp"
	"math"
	"net/netip"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/registry/plan"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// EnvoyEndpoints returns the endpoints of a cluster for Envoy. Draining and unhealthy ones are included with their
// status, so that Envoy ends their connections gracefully.
func EnvoyEndpoints(e *ir.Endpoints) (*Resource, error) {
	a := newAssignment(envoyconf.EnvoyName(e.Name))
	a.checked, a.encodes = e.Checked, !e.Checked
	a.tiers(e.Tiers, a.locality)
	for _, i := range inactiveEndpoints(e) {
		a.add(i.Endpoint, i.health)
	}
	m := a.message()
	if factor := a.overprovisioning(); factor > 0 && (e.Near == "" || e.Backups) { // zones share their requests as Envoys do by default, backups never
		m.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(factor)}
	}
	return Encode(Endpoint, a.name, m)
}

// overprovisioning returns the overprovisioning factor in percent with which a priority keeps all requests as long as
// one endpoint is healthy, since the plan chooses the tier. With Envoy's default of 140, a tier would share its
// requests with the next one once three in ten endpoints fail. Envoy multiplies the factor by the number of endpoints
// in 32 bits, which limits it. 0 means that there are no endpoints.
func (a *assignment) overprovisioning() uint32 {
	most := uint64(0)
	at := map[uint32]uint64{}
	for _, group := range a.localities {
		at[group.Priority] += uint64(len(group.LbEndpoints))
		most = max(most, at[group.Priority])
	}
	if most == 0 {
		return 0
	}
	if a.resolves {
		most *= addressesPerName
	}
	return uint32(min(100*most, math.MaxUint32/most))
}

// inactive is an endpoint that gets no new requests.
type inactive struct {
	plan.Endpoint
	health corev3.HealthStatus
}

// inactiveEndpoints returns the draining and unhealthy endpoints. Those of the nearest region come first, in case
// Envoy has to use any of them.
func inactiveEndpoints(e *ir.Endpoints) []inactive {
	all := make([]inactive, 0, len(e.Draining)+len(e.Unhealthy))
	for _, ep := range e.Draining {
		all = append(all, inactive{ep, corev3.HealthStatus_DRAINING})
	}
	for _, ep := range e.Unhealthy {
		all = append(all, inactive{ep, corev3.HealthStatus_UNHEALTHY})
	}
	if len(e.Regions) > 1 {
		at := make(map[string]int, len(e.Regions))
		for n, region := range e.Regions {
			at[region] = n
		}
		slices.SortStableFunc(all, func(a, b inactive) int { return cmp.Compare(at[a.Region], at[b.Region]) })
	}
	return all
}

// NoEndpoints returns an explicit empty assignment for a cluster without endpoints.
func NoEndpoints(name string) (*Resource, error) {
	return Encode(Endpoint, name, &endpointv3.ClusterLoadAssignment{ClusterName: name})
}

// maxPriority is the highest priority that Envoy accepts. All farther tiers share it.
const maxPriority = 127

// assignment collects the endpoints of a cluster by priority and locality.
type assignment struct {
	name       string
	localities []*endpointv3.LocalityLbEndpoints
	seen       map[plan.Target]bool
	// resolves is set for the assignment inside a DNS cluster. Others omit host names, which clients would reject.
	resolves bool
	// checked is set if the cluster has a health check.
	checked bool
	// encodes is set if endpoints may be opaque; see encodedEndpoints.
	encodes bool
}

func newAssignment(name string) *assignment {
	return &assignment{name: name, seen: map[plan.Target]bool{}}
}

// tiers adds the tiers of a plan. Empty localities and tiers are skipped, so that priorities stay contiguous.
func (a *assignment) tiers(tiers []plan.Tier, add func(l plan.Locality, priority uint32)) {
	priority := uint32(0)
	for _, tier := range tiers {
		before := len(a.localities)
		for _, l := range tier.Localities {
			add(l, priority)
		}
		if len(a.localities) > before {
			priority = min(priority+1, maxPriority)
		}
	}
}

// locality adds the endpoints of a locality, except for addresses that were added before.
func (a *assignment) locality(l plan.Locality, priority uint32) {
	if len(a.seen) == 0 {
		a.seen = make(map[plan.Target]bool, len(l.Endpoints))
	}
	endpoints := make([]*plan.Endpoint, 0, len(l.Endpoints))
	total := uint64(0)
	for n := range l.Endpoints {
		if ep := &l.Endpoints[n]; !a.seen[ep.Target()] && (ep.Host == "" || a.resolves) {
			a.seen[ep.Target()] = true
			endpoints = append(endpoints, ep)
			total += uint64(max(ep.Weight, 1))
		}
	}
	if len(endpoints) == 0 {
		return
	}
	group := a.group(l.Region, l.Zone, priority)
	group.Locality.SubZone = l.Generation // clients drain their connections to an endpoint whose locality changes
	group.LoadBalancingWeight = wrapperspb.UInt32(uint32(min(total, math.MaxUint32)))
	if a.encodes && !slices.ContainsFunc(endpoints, func(ep *plan.Endpoint) bool { return !ep.Addr.IsValid() || ep.Addr.Addr().Zone() != "" }) {
		group.LbEndpoints = encodedEndpoints(endpoints)
		return
	}
	group.LbEndpoints = make([]*endpointv3.LbEndpoint, len(endpoints))
	messages := make([]endpointMessage, len(endpoints))
	for n, ep := range endpoints {
		group.LbEndpoints[n] = messages[n].of(*ep, corev3.HealthStatus_HEALTHY, a.checked)
	}
}

// group adds an empty locality.
func (a *assignment) group(region, zone string, priority uint32) *endpointv3.LocalityLbEndpoints {
	group := &endpointv3.LocalityLbEndpoints{
		Locality:            &corev3.Locality{Region: region, Zone: zone},
		Priority:            priority,
		LoadBalancingWeight: wrapperspb.UInt32(1),
	}
	a.localities = append(a.localities, group)
	return group
}

// add adds an inactive endpoint to its locality.
func (a *assignment) add(ep plan.Endpoint, health corev3.HealthStatus) {
	if ep.Host != "" || ep.Socket != "" {
		return
	}
	for _, group := range a.localities {
		if group.Locality.Region == ep.Region && group.Locality.Zone == ep.Zone {
			a.put(group, ep, health)
			return
		}
	}
	if a.seen[ep.Target()] {
		return
	}
	a.put(a.group(ep.Region, ep.Zone, a.priorityOf(ep.Region)), ep, health)
}

// priorityOf returns the priority of a region. A region without a tier gets the last one: beside healthy endpoints
// its unhealthy ones would lower the health of that priority, and Envoy would move traffic away from it.
func (a *assignment) priorityOf(region string) uint32 {
	next := uint32(0)
	for _, group := range a.localities {
		if group.Locality.Region == region {
			return group.Priority
		}
		next = max(next, group.Priority+1)
	}
	return min(next, maxPriority)
}

// put adds an endpoint unless its address was added before, since clients refuse duplicates.
func (a *assignment) put(group *endpointv3.LocalityLbEndpoints, ep plan.Endpoint, health corev3.HealthStatus) {
	if !a.seen[ep.Target()] {
		a.seen[ep.Target()] = true
		group.LbEndpoints = append(group.LbEndpoints, new(endpointMessage).of(ep, health, a.checked))
	}
}

// endpointMessage holds all messages of one endpoint in a single allocation, since there may be hundreds of
// thousands.
type endpointMessage struct {
	lb       endpointv3.LbEndpoint
	host     endpointv3.LbEndpoint_Endpoint
	endpoint endpointv3.Endpoint
	address  corev3.Address
	socket   corev3.Address_SocketAddress
	at       corev3.SocketAddress
	port     corev3.SocketAddress_PortValue
	weight   wrapperspb.UInt32Value
}

func (m *endpointMessage) of(ep plan.Endpoint, health corev3.HealthStatus, checked bool) *endpointv3.LbEndpoint {
	m.port.PortValue = uint32(ep.Addr.Port())
	m.at.Address, m.at.PortSpecifier = ep.Address(), &m.port
	m.socket.SocketAddress = &m.at
	m.address.Address = &m.socket
	m.endpoint.Address = &m.address
	m.host.Endpoint = &m.endpoint
	m.weight.Value = max(ep.Weight, 1)
	m.lb.HostIdentifier, m.lb.HealthStatus, m.lb.LoadBalancingWeight = &m.host, health, &m.weight
	if ep.Mutual {
		m.lb.Metadata = inMesh
	}
	if ep.Failing != "" {
		m.lb.Metadata = withMetadata(m.lb.GetMetadata(), AddressesMetadata, FailingAddresses, ep.Failing)
	}
	if ep.Socket != "" {
		m.address.Address, m.lb.Metadata = &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: ep.Socket}}, atSocket
	}
	if checked {
		m.endpoint.HealthCheckConfig = checkOf(ep)
	}
	return &m.lb
}

// encodedInMesh is inMesh as a field of an LbEndpoint.
var encodedInMesh = envoyconf.Deterministic(&endpointv3.LbEndpoint{Metadata: inMesh})

// encodedEndpoints is like endpointMessage.of for healthy endpoints at IP addresses, but several times cheaper to build
// and to marshal. Each message holds its encoding as unknown fields, so its fields cannot be read.
func encodedEndpoints(endpoints []*plan.Endpoint) []*endpointv3.LbEndpoint {
	const (
		fieldHealth, fieldWeight, fieldIP, fieldPort = 2, 4, 2, 3
		fieldFirst                                   = 1 // endpoint, address, socket_address, and the value of a wrapper
		usualSize                                    = 88
	)
	out, messages := make([]*endpointv3.LbEndpoint, len(endpoints)), make([]endpointv3.LbEndpoint, len(endpoints))
	b := make([]byte, 0, usualSize*len(endpoints))
	field := func(number protowire.Number, kind protowire.Type, valueOrLength uint64) {
		b = protowire.AppendVarint(protowire.AppendTag(b, number, kind), valueOrLength)
	}
	ip := make([]byte, 0, 48)
	for n, ep := range endpoints {
		from, weight, port := len(b), uint64(max(ep.Weight, 1)), uint64(ep.Addr.Port())
		field(fieldHealth, protowire.VarintType, uint64(corev3.HealthStatus_HEALTHY))
		if ep.Mutual {
			b = append(b, encodedInMesh...)
		}
		field(fieldWeight, protowire.BytesType, uint64(1+protowire.SizeVarint(weight)))
		field(fieldFirst, protowire.VarintType, weight)
		ip = ep.Addr.Addr().AppendTo(ip[:0])
		socket := uint64(2 + len(ip) + 1 + protowire.SizeVarint(port)) // each tag and length has one byte
		for _, length := range [...]uint64{socket + 4, socket + 2, socket} {
			field(fieldFirst, protowire.BytesType, length)
		}
		field(fieldIP, protowire.BytesType, uint64(len(ip)))
		b = append(b, ip...)
		field(fieldPort, protowire.VarintType, port)
		out[n] = &messages[n]
		out[n].ProtoReflect().SetUnknown(b[from:len(b):len(b)])
	}
	return out
}

func (a *assignment) message() *endpointv3.ClusterLoadAssignment {
	return &endpointv3.ClusterLoadAssignment{ClusterName: a.name, Endpoints: a.localities}
}

// SocketAddress returns a TCP address.
func SocketAddress(addr netip.AddrPort) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address:       addr.Addr().String(),
		PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(addr.Port())},
	}}}
}

// ByZone returns the endpoints of a cluster as build makes them, with a form for the clients of each zone if they prefer their own.
func ByZone(build func(*ir.Endpoints) (*Resource, error), e *ir.Endpoints) (*Resource, error) {
	plain := *e
	plain.Near = ""
	all, err := build(&plain)
	if err != nil || e.Near == "" {
		return all, err
	}
	at := slices.IndexFunc(e.Tiers, func(t plan.Tier) bool { return len(t.Localities) > 1 && t.Localities[0].Region == e.Near })
	elsewhere := func(l plan.Locality) bool { return l.Region != e.Near }
	if at < 0 || e.Tiers[0].Split() && slices.ContainsFunc(e.Tiers[0].Localities, elsewhere) { // the own zone would take the shares of the other regions
		return all, nil
	}
	all.Zones = map[string]*Resource{}
	for _, l := range e.Tiers[at].Localities {
		if l.Drained > 0 { // its clients follow the weights of all zones
			continue
		}
		form, err := build(near(e, at, l.Zone))
		if err != nil {
			return nil, err
		}
		all.Zones[l.Zone] = form
		all.Version ^= form.Version // with the same endpoints, too, it is another resource than without forms
	}
	return all, nil
}

// near puts the endpoints of a zone before the others of a tier. Inactive endpoints of other zones are left out: they would lower the health
// of their priority, and Envoy would move requests on to the next region.
func near(e *ir.Endpoints, at int, zone string) *ir.Endpoints {
	var own, others plan.Tier
	for _, l := range e.Tiers[at].Localities {
		if l.Zone == zone {
			own.Localities = append(own.Localities, l)
		} else {
			others.Localities = append(others.Localities, l)
		}
	}
	elsewhere := func(ep plan.Endpoint) bool { return ep.Region != e.Near || ep.Zone != zone }
	out := *e
	out.Tiers = slices.Concat(e.Tiers[:at], []plan.Tier{own, others}, e.Tiers[at+1:])
	out.Draining = slices.DeleteFunc(slices.Clone(e.Draining), elsewhere)
	out.Unhealthy = slices.DeleteFunc(slices.Clone(e.Unhealthy), elsewhere)
	return &out
}
