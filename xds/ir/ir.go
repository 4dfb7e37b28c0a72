package ir

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/merging"
)

// Cluster is a port of a service that clients can send requests to.
type Cluster struct {
	Name     string
	Service  registry.ServiceKey
	Port     string // "" is the default port
	Region   string // the one whose endpoints it has; "" is the nearest that serves
	Protocol pb.Protocol
	// Tiered means that its endpoints may have several priorities. That changes when the first other region is known, not with each
	// endpoint, since it changes routes.
	Tiered bool
	// Sidecars is set if an instance of the service has a sidecar.
	Sidecars bool
	// TLS is how its endpoints are spoken to; nil for plain text. It is the message of the view, so another pointer may have
	// the same content.
	TLS      *pb.BackendTLS
	Policies Policies
	// TLSAddresses is registry.TLSAddresses of the service.
	TLSAddresses string
	// HostSNI is registry.SendsHostNames of the service.
	HostSNI bool
	// Connection is the `connection.tls` of a backend if TLS comes from that, and nil if it comes from the service.
	Connection *pb.ConnectionTLS
	// ConnectTimeout is the `connection.timeout` of a backend, or 0.
	ConnectTimeout time.Duration
	// Peer is how the endpoints that are in the mesh are verified; nil for clients without a workload identity.
	Peer *Peer
	// Resolved are the serving endpoints if any of them is a host name, and nil otherwise. EDS cannot carry host names, so
	// Envoy then gets all of them inside the cluster.
	Resolved *Endpoints
	// ProxyProtocol is the header that starts each connection to an endpoint outside the mesh.
	ProxyProtocol pb.ProxyProtocol
	// Private is set if clients must not share connections to the endpoints.
	Private bool
	HTTP    HTTPOptions
	// Backups is set if an instance of the service is a backup.
	Backups bool
	// FailOpen makes a proxy use all endpoints when it finds none healthy itself.
	FailOpen bool
	// LacksSockets is set if instances at Unix sockets are left out.
	LacksSockets bool
	// Splits is set if a failover policy can give several regions a share, and HasCapacity if load decides on it.
	Splits, HasCapacity bool
}

// HTTPOptions are the settings of a service for its HTTP connections.
type HTTPOptions struct {
	// Idle is how long an unused connection is kept. 0 is the default of the protocol.
	Idle time.Duration
	// KeepCase keeps the letter case of header names.
	KeepCase bool
}

// HTTPOptionsOf returns the options of a definition, which may be nil.
func HTTPOptionsOf(s *pb.Service) HTTPOptions {
	return HTTPOptions{Idle: s.GetIdleTimeout().AsDuration(), KeepCase: s.GetKeepHeaderCase()}
}

// Same reports whether two clusters are equal.
func (c Cluster) Same(o Cluster) bool {
	same := c.Policies.Same(o.Policies) && merging.SameMessage(c.TLS, o.TLS) && c.Peer.same(o.Peer) && reflect.DeepEqual(c.Resolved, o.Resolved)
	same = same && merging.SameMessage(c.Connection, o.Connection)
	c.Resolved, o.Resolved, c.Connection, o.Connection = nil, nil, nil, nil
	c.Policies, o.Policies, c.TLS, o.TLS, c.Peer, o.Peer = Policies{}, Policies{}, nil, nil, nil, nil
	return same && c == o
}

// Endpoints are the endpoints of a cluster as planned.
type Endpoints struct {
	// Resolver is set only in Cluster.Resolved.
	Resolver Resolver
	Name     string
	Tiers    []plan.Tier
	// Draining endpoints get no new requests. Unhealthy ones get none at all; clients see them to end existing
	// connections.
	Draining  []plan.Endpoint
	Unhealthy []plan.Endpoint
	// Regions are the regions of all endpoints, nearest first; empty if there is only one.
	Regions []string
	// Near is the region in which clients prefer the endpoints of their own zone; empty if they do not.
	Near string
	// Backups is as in Cluster. Checked is set if proxies run a check.
	Backups, Checked bool
	// NeedServerName has the sidecars that forward to the default port only if the client sends its server name.
	NeedServerName map[netip.AddrPort]bool
}

// Role is the role of a client. It determines which services a wildcard covers.
type Role string

// The roles.
const (
	RoleEdge    Role = "edge"    // an Envoy at the edge of the network: the routes of its namespace
	RoleSidecar Role = "sidecar" // an Envoy beside an application: the routes and all services of its namespace
	RoleGRPC    Role = "grpc"    // a gRPC client: only what it names
	// RoleMeshGateway is an Envoy that passes mutual TLS from other regions to the instances of its own.
	RoleMeshGateway Role = "mesh-gateway"
)

// Host is the routes of a host, or of several that have the same.
type Host struct {
	// Name is unique within a namespace and role: the host as routes name it, or `service:` and the name of a cluster.
	Name string
	// Domains are exact host names, `*` for all, or `*.example.org`.
	Domains []string
	// Routes are tried in order: the more exact ones first, then the routes of less specific hosts.
	Routes []Route
	// Inherited is set if Routes lacks the routes of less specific hosts.
	Inherited *Inherited
	// Unmatched is the transform for the responses that belong to none of the routes, or nil.
	Unmatched *pb.Transform
	// Reserved are regular expressions for the names of services, to which Routes do not apply.
	Reserved []string
	// ReservedPorts are like Reserved, except for the names with one of PublicEndings.
	ReservedPorts []string
	// Challenges are the ACME challenges that a gateway answers ahead of all routes and policies.
	Challenges []*pb.StoredACMEChallenge
}

// Compare says how a route compares paths.
type Compare uint8

// The ways.
const (
	ComparePrefix Compare = iota
	CompareExact
	CompareRegex // the whole path
)

// Backend is a destination of requests.
type Backend struct {
	// Cluster is empty if the service or its port does not exist.
	Cluster string
	// Target is the destination as the route names it, for messages. It is set even if it does not exist.
	Target   string
	Protocol pb.Protocol
	Weight   uint32
	Tiered   bool // see Cluster
	Sidecars bool // see Cluster
	Backups  bool // see Cluster
	// Status, if set, is the response to its share of the requests. It has no Target then, and its policies have a fault with this status.
	Status uint32
	// Policies are those for its share of the requests.
	Policies Policies
}

func (b Backend) same(o Backend) bool {
	same := b.Policies.Same(o.Policies)
	b.Policies, o.Policies = Policies{}, Policies{}
	return same && b == o
}

// Route sends the requests with a path to a cluster, or does with them what its rule says.
type Route struct {
	Name string // name of the route in the registry; empty for a service's implicit route
	// Prefix is what the path is compared with: a prefix, the whole path or a regular expression.
	Prefix  string
	Compare Compare
	// Whole means that the prefix matches whole path segments only: `/api` does not match /apiary.
	Whole bool
	// When is what else a request must have, in a form to compare; empty for every request.
	When string
	// Rule is the route in the registry; nil for an implicit one. Views share it, so a route that did not change has the same.
	Rule *pb.Route

	// Cluster, Target and Protocol are those of the only backend.
	Cluster  string
	Target   string
	Protocol pb.Protocol
	Tiered   bool      // a backend is; see Cluster
	Sidecars bool      // a backend has some; see Cluster
	Backups  bool      // likewise
	Backends []Backend // of a route that has several
	Mirror   Backend   // gets copies; without a target there is none
	// MirrorBlocked is set if the mirror gets no copies because they would not pass its policies.
	MirrorBlocked bool
	Mirrors       []Backend // one for each of the `mirrors` of Rule; without a cluster it gets no copies
	Filters       []Backend // look at requests and responses, as ext_proc of policies
	Policies      Policies
	// Figure is what its figures are called if that is not its name, since it is of another namespace than the proxy.
	Figure string
	// Foreign is set for the implicit route to a service of another namespace.
	Foreign bool
	// Uninvited is set if no intention of that service names the namespace of the caller.
	Uninvited bool
	// Trusted is TrustedBy for the gateway that serves the route.
	Trusted [][]netip.Prefix
	// KeepsSlashes is the function of that name for the gateway that serves the route.
	KeepsSlashes bool
	// ExtraTime is added to the total timeout for a gRPC library that ends calls early.
	ExtraTime time.Duration
	// MinBackoff and MaxBackoff, unless they are 0, bound the first wait of retries for a gRPC library that misreads others.
	MinBackoff, MaxBackoff time.Duration
	// index is set for the first route of each host in Overlaps.
	index *pathIndex
}

// Same reports whether two routes are equal.
func (r Route) Same(o Route) bool {
	return r.Name == o.Name && r.Prefix == o.Prefix && r.Compare == o.Compare && r.Whole == o.Whole && r.When == o.When &&
		(r.Rule == o.Rule || proto.Equal(r.Rule, o.Rule)) && r.Foreign == o.Foreign && r.Uninvited == o.Uninvited &&
		r.Cluster == o.Cluster && r.Target == o.Target && r.Protocol == o.Protocol && r.Tiered == o.Tiered && r.Sidecars == o.Sidecars && r.Backups == o.Backups && r.Mirror == o.Mirror && r.MirrorBlocked == o.MirrorBlocked && slices.Equal(r.Mirrors, o.Mirrors) && slices.EqualFunc(r.Filters, o.Filters, Backend.same) && slices.EqualFunc(r.Backends, o.Backends, Backend.same) && r.Policies.Same(o.Policies)
}

// GRPC reports whether all backends speak gRPC.
func (r Route) GRPC() bool {
	if len(r.Backends) == 0 {
		return r.Protocol == pb.Protocol_PROTOCOL_GRPC
	}
	return slices.ContainsFunc(r.Backends, func(b Backend) bool { return b.Status == 0 }) &&
		!slices.ContainsFunc(r.Backends, func(b Backend) bool { return b.Status == 0 && b.Protocol != pb.Protocol_PROTOCOL_GRPC })
}

// OnlyStatus returns the status with which the backends of a route respond to all requests, or 0.
func (r Route) OnlyStatus() (status uint32) {
	for _, b := range r.Backends {
		if b.Weight == 0 {
			continue
		}
		if b.Status == 0 || status != 0 && b.Status != status {
			return 0
		}
		status = b.Status
	}
	return status
}

// EachMirror calls do for the mirrors that have a cluster.
func (r Route) EachMirror(do func(cluster string, rule *pb.Mirror)) {
	if r.Mirror.Cluster != "" {
		do(r.Mirror.Cluster, r.Rule.GetMirror())
	}
	for n, to := range r.Mirrors {
		if to.Cluster != "" {
			do(to.Cluster, r.Rule.GetMirrors()[n])
		}
	}
}

// eachTarget calls do for the names of the clusters that a route names, existing or not.
func (r Route) eachTarget(do func(name string)) {
	for _, name := range []string{r.Target, r.Mirror.Target} {
		if name != "" {
			do(name)
		}
	}
	for _, b := range slices.Concat(r.Backends, r.Mirrors, r.Filters) {
		if b.Status == 0 {
			do(b.Target)
		}
	}
}

// EachCluster calls do for the clusters that a route leads to.
func (r Route) EachCluster(do func(name string)) {
	for _, name := range []string{r.Cluster, r.Mirror.Cluster} {
		if name != "" {
			do(name)
		}
	}
	for _, b := range slices.Concat(r.Backends, r.Mirrors, r.Filters) {
		if b.Cluster != "" {
			do(b.Cluster)
		}
	}
}
