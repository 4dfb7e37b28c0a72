package plan

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
)

// Client is where a client is.
type Client struct{ Region, Zone string }

// Query is what it asks for.
type Query struct {
	Service registry.ServiceKey
	Port    string // a named port; empty is the default port
	Tag     string // only instances with this tag
	// Region asks for the endpoints of one region alone: its name, id or an alias. AllRegions asks for those of all.
	// With neither, the plan is to fail over.
	Region     string
	AllRegions bool
	// TagInAnyCase compares Tag without regard to case, as DNS names are compared.
	TagInAnyCase bool
	// Portless includes the instances that have no default port, for a client that only needs addresses.
	Portless bool
	// Via is how the client connects to instances that are in the mesh.
	Via Via
	// Trust, if set, excludes the mesh instances of regions that it does not cover.
	Trust *workload.Trust
	// MeshOnly asks for the mesh instances of this region alone, as its mesh gateways need them.
	MeshOnly bool
	// Datagrams is set for UDP, which does not pass through sidecars. It requires Plaintext.
	Datagrams bool
	// TLS is set if the client connects with TLS even though the definition of the service has none.
	TLS bool
	// EndToEnd is set if that TLS must reach the instance itself, and the client cannot send it inside mutual TLS.
	EndToEnd bool
	// CheckPort is the named port that the client probes, if that is not the one that gets the traffic.
	CheckPort string
	// Sockets are the paths at which the client may use Unix sockets. If it is nil, it may use none.
	Sockets Paths
	// Origin is the region of a client that has failed over from another one, or UnknownOrigin. It selects the
	// rules of failover policies.
	Origin string
	// Guest is set for a proxy that runs in Origin. It reaches the instances there directly, and prefers them while
	// their health is current.
	Guest bool
}

func (q *Query) matchesTag(i *registry.InstanceView) bool {
	if !q.TagInAnyCase {
		return i.HasTag(q.Tag)
	}
	return slices.ContainsFunc(i.Instance.GetTags(), func(tag string) bool { return strings.EqualFold(tag, q.Tag) })
}

// Endpoint is one address of an instance. Its port is 0 where the instance has no such port: such an endpoint
// is always excluded, unless it is a Unix socket.
type Endpoint struct {
	Instance string
	// Revision is that of its region at which the instance or its health last changed.
	Revision uint64
	// Incarnation is the one of that region which Revision is of; 0 where that is not known.
	Incarnation uint64
	// Addr has only the port if Host is set: Addr.Port works, but Addr is not valid.
	Addr netip.AddrPort
	// Host is the address of the instance if that is a host name.
	Host string
	// Failing lists the IP addresses of Host that fail a check, separated by commas.
	Failing string
	// Socket is the path of the instance if that is a Unix socket. Addr is then not valid.
	Socket string
	Weight uint32
	Health pb.Health
	Region string
	Zone   string
	// Scope is the alias of its region in this store; with Instance it names the instance.
	Scope    uint32
	Draining bool
	// Mutual is set if the client must connect with its workload certificate.
	Mutual bool
	// Rank is above 0 for a backup; see Rank.
	Rank uint8
	// SidecarPort is the port of the instance's sidecar, or 0 if it has none.
	SidecarPort uint16
	// CheckPort is the number of Query.CheckPort, or 0 if the instance has no such port.
	CheckPort uint16
	// unscaled is set if Weight is scaled; see InstanceWeight.
	unscaled uint32
}

// Address returns the IP address, the host name or unix:PATH.
func (e *Endpoint) Address() string {
	if e.Socket != "" {
		return valid.SocketPrefix + e.Socket
	}
	if e.Host != "" {
		return e.Host
	}
	return e.Addr.Addr().String()
}

// Target is a comparable form of an endpoint's address and port.
type Target struct {
	Addr netip.AddrPort
	Host string // or the path of a socket
}

// Target returns the address and port.
func (e *Endpoint) Target() Target { return Target{e.Addr, cmp.Or(e.Host, e.Socket)} }

// Locality is the endpoints of one zone, ordered by instance.
type Locality struct {
	Region, Zone string
	Weight       uint32 // the sum of the endpoints' weights
	Endpoints    []Endpoint
	// Generation is set for mesh gateways, and changes with Tier.Behind. A connection through a gateway stays with
	// one instance, so clients must then replace their connections.
	Generation string
	// Drained is the fraction of its traffic that a drain gives to the other zones.
	Drained float64
}

// Tier is the localities that are used together; 0 is used first. Priorities are contiguous.
type Tier struct {
	Priority   uint32
	Localities []Locality
	// LastKnown: no endpoint of the service is healthy, and these are those that were last known.
	LastKnown bool
	// Standby is set for backups that follow another tier of their region, and for drained places.
	Standby bool
	// Behind are the instances that serve if the endpoints of the tier are mesh gateways. Clients cannot connect to them.
	Behind []Endpoint
}

// Region is a region of a plan, and what decided where it stands.
type Region struct {
	Reach RegionReach // of this region only the name is set
	Alias uint32
	// Instances are how many the service has there, Serving how many of them are in the tiers.
	Instances, Serving int
	// Share is the fraction of the requests that it receives. Why is the reason, if a failover policy has one.
	Share float64
	Why   string
	// Usable is set if a failover policy can give it a share. Capacity is in requests per second, or 0.
	Usable   bool
	Capacity float64
	// Drained is the fraction of its traffic that a drain gives to other regions. Kept is the reason if the region or
	// one of its zones keeps traffic despite a drain.
	Drained float64
	Kept    string
	// Undrained is its share by health and weights alone. It is set only if Usable is.
	Undrained float64
}

// Excluded is an instance that gets no traffic.
type Excluded struct {
	Endpoint Endpoint
	Reason   string
	// Output is what the failing check said, which may be what a server answered: for who may read the instance's checks.
	Output string
	// failing: its checks are all that speaks against it, and each of them has said something.
	failing bool
	// unhealthy is set if it counts against spill_below.
	unhealthy bool
}

// Failing reports whether the instance is excluded only because its checks fail.
func (x *Excluded) Failing() bool { return x.failing }

// Text gives reason and output.
func (x *Excluded) Text() string {
	if x.Output == "" {
		return x.Reason
	}
	return x.Reason + ": " + x.Output
}

// Plan is what a client gets, and why.
type Plan struct {
	Query    Query
	Protocol pb.Protocol
	// Tiers hold the endpoints that get requests; none when there is no healthy one.
	Tiers []Tier
	// Draining get no new requests; they are kept so that proxies let those in flight end. Nearest region first, then
	// by instance.
	Draining []Endpoint
	// Excluded are in the same order.
	Excluded []Excluded
	// Regions are this region and the others that have an instance, the nearest first.
	Regions []Region
	// Island: this region reaches no other, and demotes none for it.
	Island bool
	// Backups is set if any instance of the service is a backup, whatever its health.
	Backups bool
	// RefusedSockets is set if an instance is excluded because of Query.Sockets.
	RefusedSockets bool
	// Failover is what the failover policies say about the client.
	Failover Failover
	// Drains is set if a drain affects the service.
	Drains bool
	// Rule says what decided, for people.
	Rule string
	// Revision is that of the service's last change.
	Revision uint64
}

// LastKnown reports whether the tiers are of endpoints that are not healthy, because none is.
func (p *Plan) LastKnown() bool { return len(p.Tiers) > 0 && p.Tiers[0].LastKnown }

// failingAddresses returns Endpoint.Failing. A check of another host says nothing about the instance's addresses.
func failingAddresses(i *registry.InstanceView) string {
	var all []string
	for n, c := range i.Checks {
		if c.GetAddress() == "" || c.GetAddress() == i.Host() {
			all = append(all, i.Status[n].GetFailingAddresses()...)
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}
