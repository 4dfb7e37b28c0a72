package xds

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// client describes the client of a stream, as its first request did.
type client struct {
	id        string
	key       uint64 // identifies it in rollouts
	role      ir.Role
	namespace registry.NamespaceKey
	listen    netip.AddrPort // listening address of an Envoy
	hops      uint32         // number of trusted proxies in front of an edge
	gateway   string         // whose listeners an edge has instead of its own address
	principal string         // the name of its certificate or token; empty if it needs none, as in `dev`
	zone      string
	agent     string
	version   string // of an Envoy, such as 1.40.0; empty if it is not known
	dialect   resources.Dialect
	flags     policyFlags
	// otherName is a second name of its shared token, or empty; see otherTokenName.
	otherName string
	// failsOver is set if it tries another region after a rejection.
	failsOver bool
	// onlyRenews is set if it is admitted only to receive a new workload certificate.
	onlyRenews bool
	// guest is nil unless it has failed over from another region.
	guest *guest
	// claim is what it asks to be in the mesh, and identity what it has been granted; nil for none.
	claim    meshClaim
	identity *identity
	scope    scope
	// asService is set if the stream is authorized by the service that it claims instead of its ID.
	asService bool
	// separateHosts is set for an Envoy that can subscribe to virtual hosts.
	separateHosts bool
	// sidecarNames is set for a gRPC client whose targets are resolved in its namespace.
	sidecarNames bool
	// relayed is set for a gRPC client whose relay tries other servers for it.
	relayed bool
	// reportsLoad is set if its bootstrap says that it sends load reports.
	reportsLoad bool
	// statsInterval is the time between its reports of statistics.
	statsInterval time.Duration
	// returning is set if its first request lists resources of an earlier stream.
	returning bool
	// filter is nil if the client may subscribe to every resource in its tables.
	filter *namespaceFilter
	// discoverable are the namespaces that a mesh gateway may discover when it connects.
	discoverable map[string]bool
	// end ends its stream; nil in tests.
	end func(error)
}

// clientKind is a kind of client. Each gets its own form of a resource.
type clientKind uint8

const (
	envoyClients clientKind = iota
	grpcClients
	goClients // of gRPC: they know what others refuse
	javaClients
	coreClients // Python, C++ and the other libraries on gRPC's C core
	clientKinds
)

// grpc reports whether clients of this kind call by xds:///.
func (k clientKind) grpc() bool { return k != envoyClients }

// noEndpoints returns the assignment of a cluster that does not exist.
func (k clientKind) noEndpoints(cluster string) (*resources.Resource, error) {
	if k == javaClients {
		return resources.JavaEndpoints(&ir.Endpoints{Name: cluster})
	}
	return resources.NoEndpoints(cluster)
}

// name returns what clients of this kind call a cluster, and its endpoints, routes and listener.
func (k clientKind) name(cluster string) string {
	if k == envoyClients {
		return envoyconf.EnvoyName(cluster)
	}
	return cluster
}

func (c *client) kind() clientKind {
	switch {
	case c.role != ir.RoleGRPC:
		return envoyClients
	case strings.HasPrefix(c.agent, "gRPC Go"):
		return goClients
	case strings.HasPrefix(c.agent, "gRPC Java"):
		return javaClients
	case strings.HasPrefix(c.agent, "gRPC C-core"):
		return coreClients
	default:
		return grpcClients
	}
}

// listedIn reports whether the proxies of a gateway name the client's credential.
func (c *client) listedIn(proxies []string) bool {
	return slices.Contains(proxies, c.principal) || c.otherName != "" && slices.Contains(proxies, c.otherName)
}

// kindName is the kind as `proxy ls` shows it.
func (c *client) kindName() string {
	if c.role == ir.RoleGRPC {
		return "grpc"
	}
	if c.dialect.Builtin {
		return resources.BuiltinClient
	}
	return "envoy"
}

// identify reads a client's node message. An unknown role is refused, since an empty configuration
// would stop a running proxy. The tenant and namespace default to those of the credential. The caller
// must authorize the result, so that the message can only narrow what the credential allows.
func identify(n *corev3.Node, p access.Principal, limits *Limits) (*client, error) {
	if n.GetId() == "" || len(n.GetId()) > limits.NodeIDBytes {
		return nil, fault.Field("node.id", "has %d bytes; it must have 1 to %d", len(n.GetId()), limits.NodeIDBytes)
	}
	agent := n.GetUserAgentName()
	if v := n.GetUserAgentVersion(); v != "" {
		agent += " " + v
	}
	c := &client{
		id:   n.GetId(),
		role: ir.Role(metadata(n, resources.MetadataRole)),
		namespace: registry.NamespaceOf(
			p.DefaultScope(access.VerbDiscover, access.KindXDS, metadata(n, resources.MetadataTenant), metadata(n, resources.MetadataNamespace))),
		zone:  n.GetLocality().GetZone(),
		agent: truncate(agent, limits.NodeIDBytes),
	}
	c.reportsLoad = metadata(n, resources.MetadataLoad) == "true"
	c.statsInterval = resources.StatsIntervalOf(metadata(n, resources.MetadataStatsInterval))
	c.key = registry.ProxyKey(c.namespace, c.id)
	if p.Role != access.RoleDev {
		c.principal = p.Name
	}
	c.readEngine(n)
	if c.role == "" && strings.HasPrefix(strings.ToLower(agent), "grpc") {
		c.role = ir.RoleGRPC
	}
	if err := cmp.Or(c.readPaths(n), c.flags.read(n), c.readStats(n), c.readClaim(n), c.readScope(n, limits), c.readNames(n)); err != nil {
		return nil, err
	}
	c.asService = c.claim.service != "" && !p.Allows(c.discover(c.namespace.Namespace))
	if c.claim.service != "" && c.role == ir.RoleSidecar && metadata(n, resources.MetadataListen) == "" {
		return c, nil
	}
	switch c.role {
	case ir.RoleGRPC:
		return c, nil
	case ir.RoleMeshGateway:
		if c.claim.service != "" || metadata(n, resources.MetadataGateway) != "" {
			return nil, fault.Field("node.metadata", "a mesh gateway has no identity, so it cannot set %s or %s", resources.MetadataService, resources.MetadataGateway)
		}
		var err error
		c.listen, err = resources.ParseListen("node.metadata "+resources.MetadataListen, metadata(n, resources.MetadataListen))
		return c, err
	case ir.RoleEdge, ir.RoleSidecar:
		if c.gateway = metadata(n, resources.MetadataGateway); c.gateway != "" && c.role == ir.RoleEdge {
			return c, valid.Label("node.metadata "+resources.MetadataGateway, c.gateway)
		}
		var err error
		if c.listen, err = resources.ParseListen("node.metadata "+resources.MetadataListen, metadata(n, resources.MetadataListen)); err == nil && c.role == ir.RoleEdge {
			c.hops, err = resources.ParseHops("node.metadata "+resources.MetadataHops, metadata(n, resources.MetadataHops))
		}
		return c, err
	default:
		return nil, fault.Field("node.metadata "+resources.MetadataRole, "%q is not a valid role: use edge, sidecar, mesh-gateway or grpc",
			truncate(string(c.role), limits.NodeIDBytes)).WithHint("generate a bootstrap with `supercluster proxy bootstrap`")
	}
}

// readEngine recognizes a built-in proxy, or the version of an Envoy.
func (c *client) readEngine(n *corev3.Node) {
	name, builtin := strings.CutPrefix(string(c.role), resources.BuiltinRolePrefix)
	if role := ir.Role(name); builtin && (role == ir.RoleEdge || role == ir.RoleSidecar || role == ir.RoleMeshGateway) {
		c.role, c.separateHosts, c.dialect.Builtin = role, true, true
		c.dialect.LinksHosts = metadata(n, resources.MetadataLinks) == "true"
		return
	}
	version := n.GetUserAgentBuildVersion().GetVersion()
	c.separateHosts = n.GetUserAgentName() == "envoy" &&
		slices.Compare([]uint32{version.GetMajorNumber(), version.GetMinorNumber()}, separateHosts[:]) >= 0
	if n.GetUserAgentName() == "envoy" && version.GetMajorNumber() > 0 {
		c.version = fmt.Sprintf("%d.%d.%d", version.GetMajorNumber(), version.GetMinorNumber(), version.GetPatch())
		c.dialect = resources.DialectOf(c.version)
	}
}

// originOf returns the ID of the region in a client's locality if that is a peer, and otherwise "".
func originOf(v *registry.View, n *corev3.Node) string {
	if v == nil {
		return ""
	}
	name := strings.ToLower(n.GetLocality().GetRegion())
	if r, ok := v.RegionNamed(name); ok && !r.IsLocal() {
		return hex.EncodeToString(r.ID[:])
	}
	if v.CheckRegionName(name) != nil {
		return plan.UnknownOrigin
	}
	return ""
}

// readStats reads what an edge counts.
func (c *client) readStats(n *corev3.Node) (err error) {
	field := claimField(resources.MetadataStats)
	value, set := n.GetMetadata().GetFields()[resources.MetadataStats]
	if set && value.GetStringValue() == "" {
		return fault.Field(field, "must be routes, services or listeners")
	}
	c.dialect.Stats, err = resources.ParseStatsLevel(field, value.GetStringValue(), c.role)
	return err
}

func metadata(n *corev3.Node, key string) string {
	return n.GetMetadata().GetFields()[key].GetStringValue()
}

func truncate(s string, limit int) string {
	if len(s) > limit {
		return strings.ToValidUTF8(s[:limit], "")
	}
	return s
}
