package resources

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"time"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/config/metrics/v3"                                      // protojson reads its @type
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/resource_monitors/downstream_connections/v3" // these, too
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"sigs.k8s.io/yaml"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// EnvoyBootstrapOptions are the options of EnvoyBootstrap.
type EnvoyBootstrapOptions struct {
	ID        string   // node.id
	Servers   []string // host:port of every server of the region
	Region    string
	Zone      string
	Tenant    string
	Namespace string
	Role      string // edge, sidecar or mesh-gateway; default edge
	Listen    string // address and port that Envoy listens on
	Gateway   string // name of the gateway whose listeners an edge has; then without Listen
	Admin     string // host:port of its admin interface; default is a free port of 127.0.0.1
	// AdminSocket is the path of a Unix socket for the admin interface, instead of Admin.
	AdminSocket string
	// TrustedHops is the number of proxies in front of an edge whose headers about the client's address and protocol
	// are trusted.
	TrustedHops uint32
	TLS         *TLS   // nil for plaintext
	Token       *Token // nil for none
	// TLSSecrets replaces the files of TLS, which Envoy reads only once.
	TLSSecrets TLSSecrets `json:"-"`
	// Service is the identity of a sidecar, and Instance the instance whose calls it accepts.
	Service, Instance string
	// Upstreams are its local ports for other services; see ParseUpstream.
	Upstreams []string
	// Uses are the services that a sidecar with Listen receives at once; see ParseUses. Services says which others it
	// receives; see MetadataServices.
	Uses     []string
	Services string
	// SidecarBind and AppAddress replace the address of Instance: for the sidecar port, and for connections
	// to the instance.
	SidecarBind, AppAddress string
	// Transparent makes a sidecar accept redirected connections. IPv4Only is set if its host has no IPv6.
	Transparent, IPv4Only bool
	// AllowPaths are the absolute directories in which the registry may name files and Unix sockets.
	AllowPaths []string
	// Stats is the name of the StatsLevel of an edge; empty for the default.
	Stats string
	// StatsInterval is the time between two reports of statistics; zero for DefaultStatsInterval.
	StatsInterval time.Duration `json:",omitempty"`
	// CapBackoff makes Envoy notice a vanished host sooner; see cappedBackoff. It requires that Envoy's
	// machine has BackoffSysctl. On any other, connections fail.
	CapBackoff bool
	// RuleSets and HasSecrets describe --rules and --secrets. Only BuiltinNode uses them.
	RuleSets   []string
	HasSecrets bool
	// OtherRegions serve the proxy while its own region cannot, in order of preference.
	OtherRegions []RegionServers `json:",omitempty"`
}

// object is a JSON object. The bootstrap is written as plain data, as in Envoy's documentation, and then validated
// with Envoy's protobuf message.
type object = map[string]any

// EnvoyBootstrap returns a bootstrap for Envoy, in YAML. It lists all servers, so that Envoy switches to another when
// one fails, and detects that by keepalive.
func EnvoyBootstrap(o EnvoyBootstrapOptions) ([]byte, error) {
	role, err := o.role()
	if err != nil {
		return nil, err
	}
	if o.Admin == "" {
		o.Admin = "127.0.0.1:0"
	}
	p := clientInfo{ID: o.ID, Region: o.Region, Zone: o.Zone, Tenant: o.Tenant, Namespace: o.Namespace, Token: o.Token}
	if err := p.validate(); err != nil {
		return nil, err
	}
	metadata, err := o.listeners(role)
	if err != nil {
		return nil, err
	}
	if err := envoyconf.AllowPaths(metadata, o.AllowPaths); err != nil {
		return nil, err
	}
	stats, err := ParseStatsLevel("stats", o.Stats, role)
	if err := cmp.Or(err, o.statsInterval(metadata)); err != nil {
		return nil, err
	}
	if stats != StatsRoutes {
		metadata[MetadataStats] = o.Stats
	}
	admin, err := parseAddress("admin", o.Admin)
	if err != nil {
		return nil, err
	}
	cluster, err := serverCluster(o.Servers, o.TLS, o.Token)
	if err != nil {
		return nil, err
	}
	static := object{"clusters": []any{cluster}}
	o.Token.send(static, cluster)
	o.TLSSecrets.use(cluster)
	maps.Copy(metadata, p.metadata(role))
	if o.Transparent {
		metadata[MetadataRole] = TransparentRole
	}
	bootstrap := object{
		"node": object{
			"id": o.ID, "cluster": string(role), "metadata": metadata, "locality": p.locality(),
		},
		"admin":             object{"address": socket(admin)},
		"layered_runtime":   runtime(),
		"dynamic_resources": dynamicResources(),
		"static_resources":  static,
	}
	if o.AdminSocket != "" {
		bootstrap["admin"] = object{"address": object{"pipe": object{"path": o.AdminSocket, "mode": 0o600}}}
	}
	if o.Service != "" || role == ir.RoleMeshGateway {
		limitConnections(bootstrap)
	}
	if err := cmp.Or(o.workingSet(role, bootstrap, metadata), o.addOtherRegions(bootstrap, metadata)); err != nil {
		return nil, err
	}
	if manager := o.clusterManager(role, metadata); len(manager) > 0 {
		bootstrap["cluster_manager"] = manager
	}
	sendFigures(bootstrap, stats, cmp.Or(o.StatsInterval, DefaultStatsInterval))
	return bootstrapYAML(bootstrap)
}

func (o *EnvoyBootstrapOptions) role() (ir.Role, error) {
	role := cmp.Or(ir.Role(o.Role), ir.RoleEdge)
	if role != ir.RoleEdge && role != ir.RoleSidecar && role != ir.RoleMeshGateway {
		return "", fault.Field("role", "%q is not a valid role: use edge, sidecar or mesh-gateway", o.Role)
	}
	return role, nil
}

// statsInterval validates StatsInterval, and adds it to node.metadata unless it is the default.
func (o *EnvoyBootstrapOptions) statsInterval(metadata map[string]any) error {
	interval := cmp.Or(o.StatsInterval, DefaultStatsInterval)
	if interval != DefaultStatsInterval {
		metadata[MetadataStatsInterval] = interval.String()
	}
	return CheckStatsInterval("stats-interval", interval)
}

// MetadataLoad is "true" in the node.metadata of an Envoy that sends load reports.
const MetadataLoad = "sc.load"

// clusterManager returns the settings for all clusters.
func (o *EnvoyBootstrapOptions) clusterManager(role ir.Role, metadata map[string]any) object {
	manager := object{}
	if o.CapBackoff {
		manager["upstream_bind_config"] = object{"socket_options": []any{cappedBackoff()}}
	}
	if role != ir.RoleMeshGateway { // its callers report their requests
		metadata[MetadataLoad] = "true"
		manager["load_stats_config"] = object{
			"api_type": "GRPC", "transport_api_version": "V3",
			"grpc_services": []any{object{"envoy_grpc": object{"cluster_name": envoyconf.ServerClusterName}}},
		}
	}
	return manager
}

// BackoffSysctl exists if the kernel has the socket option TCP_RTO_MAX_MS, which Linux 6.15 added.
const BackoffSysctl = "/proc/sys/net/ipv4/tcp_rto_max_ms"

// cappedBackoff sets TCP_RTO_MAX_MS for the clusters without socket options of their own; see
// unacknowledged. The kernel's 15 retransmissions then take about 20 s instead of 15 minutes. A peer
// that is alive but does not read answers the kernel's probes, and keeps its connection.
//
// It is in the bootstrap because Envoy has no optional socket options, and a server does not know the
// kernels of its proxies.
func cappedBackoff() object {
	const levelTCP, rtoMax, milliseconds = 6, 44, 1500
	return object{"description": "TCP_RTO_MAX_MS", "level": levelTCP, "name": rtoMax, "int_value": milliseconds, "type": object{"stream": object{}}}
}

// maxMeshConnections bounds the incoming connections of a sidecar or a mesh gateway.
const maxMeshConnections = 50_000

// limitConnections makes Envoy reject connections beyond the limit, except to its admin interface.
func limitConnections(bootstrap object) {
	bootstrap["admin"].(object)["ignore_global_conn_limit"] = true
	bootstrap["overload_manager"] = object{"resource_monitors": []any{object{
		"name": "envoy.resource_monitors.global_downstream_max_connections",
		"typed_config": object{
			"@type":                             "type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig",
			"max_active_downstream_connections": maxMeshConnections,
		},
	}}}
}

// listeners returns the part of node.metadata that says what Envoy listens on.
func (o *EnvoyBootstrapOptions) listeners(role ir.Role) (map[string]any, error) {
	if o.Service != "" {
		return o.sidecarMetadata(role)
	}
	if o.Transparent {
		return nil, fault.Field("transparent", "requires a service")
	}
	if o.Gateway != "" {
		switch {
		case role != ir.RoleEdge:
			return nil, fault.Field("gateway", "is only valid for an edge proxy")
		case o.Listen != "":
			return nil, fault.Field("listen", "cannot be used with a gateway, which defines its own listen addresses")
		case o.TrustedHops > 0:
			return nil, fault.Field("trusted-hops", "cannot be used with a gateway: set `trusted_hops` on its listeners")
		}
		return map[string]any{MetadataGateway: o.Gateway}, valid.Label("gateway", o.Gateway)
	}
	listen, err := ParseListen("listen", o.Listen)
	if err != nil {
		return nil, err
	}
	metadata := map[string]any{MetadataListen: listen.String()}
	if o.TrustedHops > 0 {
		hops := strconv.FormatUint(uint64(o.TrustedHops), 10)
		if _, err := ParseHops("trusted-hops", hops); err != nil {
			return nil, err
		}
		if role != ir.RoleEdge {
			return nil, fault.Field("trusted-hops", "is only valid for an edge proxy: a sidecar forwards the headers of its application unchanged")
		}
		metadata[MetadataHops] = hops
	}
	return metadata, nil
}

// sidecarMetadata returns the part of node.metadata that describes a sidecar in the mesh.
func (o *EnvoyBootstrapOptions) sidecarMetadata(role ir.Role) (map[string]any, error) {
	if role != ir.RoleSidecar || o.Gateway != "" || o.TrustedHops > 0 {
		return nil, fault.Field("service", "is only valid for a sidecar, without a gateway or trusted hops")
	}
	metadata := map[string]any{
		MetadataService: o.Service, MetadataInstance: o.Instance, MetadataListen: o.Listen, MetadataUpstreams: strings.Join(o.Upstreams, ","),
		MetadataSidecarBind: o.SidecarBind, MetadataAppAddress: o.AppAddress,
	}
	if o.Transparent && o.IPv4Only {
		metadata[MetadataTransparent] = TransparentIPv4
	} else if o.Transparent {
		metadata[MetadataTransparent] = "true"
	}
	maps.DeleteFunc(metadata, func(_ string, value any) bool { return value == "" })
	return metadata, valid.Label("service", o.Service)
}

// runtime returns Envoy's runtime settings. By default Envoy refuses a route table with a regular expression of more than 100
// instructions; the registry bounds them. The last layer is the one that the admin interface changes.
func runtime() object {
	const maxProgram = 100_000
	return object{"layers": []any{
		object{"name": "expressions", "static_layer": object{"re2": object{"max_program_size": object{"error_level": maxProgram}}}},
		object{"name": "admin", "admin_layer": object{}},
	}}
}

func dynamicResources() object {
	ads := object{"ads": object{}, "resource_api_version": "V3"}
	return object{
		"ads_config": object{
			"api_type":                       "DELTA_GRPC",
			"transport_api_version":          "V3",
			"set_node_on_first_message_only": true,
			"grpc_services": []any{object{"envoy_grpc": object{
				"cluster_name": envoyconf.ServerClusterName,
				"retry_policy": object{"retry_back_off": object{"base_interval": "0.25s", "max_interval": "5s"}},
			}}},
		},
		"cds_config": ads,
		"lds_config": ads,
	}
}

// maxServerCalls bounds the calls of an Envoy to the servers that are under way.
const maxServerCalls = 65_536

// serverCluster returns the cluster of the SuperCluster servers.
func serverCluster(servers []string, tls *TLS, token *Token) (object, error) {
	addresses, err := parseServers(servers)
	if err != nil {
		return nil, err
	}
	if err := tls.validate(token); err != nil {
		return nil, err
	}
	kind := "STATIC"
	var endpoints []any
	for _, a := range addresses {
		if !a.ip() {
			kind = "STRICT_DNS"
		}
		endpoints = append(endpoints, object{"endpoint": object{"address": socket(a)}})
	}
	cluster := object{
		"name":            envoyconf.ServerClusterName,
		"type":            kind,
		"connect_timeout": "1s",
		"lb_policy":       "ROUND_ROBIN",
		// Global limits ask the servers for each request, and hold a stream for each connection that they count.
		"circuit_breakers": object{"thresholds": []any{object{"max_requests": maxServerCalls, "max_pending_requests": maxServerCalls, "max_retries": maxServerCalls}}},
		"outlier_detection": object{
			"consecutive_5xx": 10, "interval": "1s", "base_ejection_time": "3s", "max_ejection_time": "10s", "max_ejection_percent": 50, "enforcing_success_rate": 0,
		},
		"load_assignment": object{
			"cluster_name": envoyconf.ServerClusterName,
			"endpoints":    []any{object{"lb_endpoints": endpoints}},
		},
		"typed_extension_protocol_options": object{httpOptionsName: object{
			"@type": "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
			"explicit_http_config": object{"http2_protocol_options": object{
				"connection_keepalive": object{"interval": "10s", "timeout": "3s"},
			}},
		}},
	}
	if kind == "STRICT_DNS" {
		cluster["dns_lookup_family"] = "V4_PREFERRED"
	}
	if tls != nil {
		cluster["transport_socket"] = upstreamTLS(addresses, tls)
	}
	return cluster, nil
}

func socket(a address) object {
	return object{"socket_address": object{"address": a.host, "port_value": a.port}}
}

// bootstrapYAML validates a bootstrap with Envoy's message and encodes it.
func bootstrapYAML(b object) ([]byte, error) {
	text, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	var m bootstrapv3.Bootstrap
	if err := protojson.Unmarshal(text, &m); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "the generated bootstrap is not a valid Envoy configuration")
	}
	if err := m.ValidateAll(); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the bootstrap is not valid: %s", firstLine(err))
	}
	return yaml.JSONToYAML(text)
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
