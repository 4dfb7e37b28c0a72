package resources

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// The keys of node.metadata with which a client describes itself.
const (
	MetadataRole      = "sc.role"
	MetadataListen    = "sc.listen"
	MetadataTenant    = "sc.tenant"
	MetadataNamespace = "sc.namespace"
	MetadataHops      = "sc.trusted-hops"
	MetadataGateway   = "sc.gateway"
	// MetadataService selects one of the identities that the client's credential allows.
	MetadataService  = "sc.service"
	MetadataInstance = "sc.instance"
	// MetadataUpstreams is a comma-separated list; see ParseUpstream.
	MetadataUpstreams = "sc.upstreams"
	// MetadataSidecarBind is the IP address of the sidecar port, and MetadataAppAddress the one at which
	// the sidecar reaches its instance. Both default to the address of the instance.
	MetadataSidecarBind = "sc.sidecar-bind"
	MetadataAppAddress  = "sc.app-address"
	// MetadataRuleSets has the names in --rules of a built-in proxy, separated by commas. MetadataSecrets is
	// "true" if it has --secrets.
	MetadataRuleSets = "sc.rule-sets"
	MetadataSecrets  = "sc.secrets"
)

const (
	// MetadataTransparent is set for a sidecar that accepts redirected connections. It is "true", or
	// TransparentIPv4 if the sidecar's host has no IPv6.
	MetadataTransparent = "sc.transparent"
	// TransparentIPv4 is a value of MetadataTransparent.
	TransparentIPv4 = "ipv4"
	// TransparentRole is the MetadataRole of such a sidecar. Servers that would ignore MetadataTransparent reject it.
	TransparentRole = "transparent-sidecar"
)

// The ports of a transparent sidecar: for redirected connections in each direction, and for its status.
const (
	OutboundPort = 15001
	InboundPort  = 15006
	StatusPort   = 15021
)

// PassStatName identifies the cluster through which a transparent sidecar reaches the addresses outside the mesh.
const PassStatName = "outbound.pass"

// TLS names the files that a client uses for TLS to the servers. A client with a token needs only CA.
type TLS struct{ CA, Cert, Key string }

func (t *TLS) validate(token *Token) error {
	if t == nil || token != nil && t.CA != "" && t.Cert == "" && t.Key == "" {
		return nil
	}
	if t.CA == "" || t.Cert == "" || t.Key == "" {
		return fault.Field("tls", "the server requires client certificates: ca, cert and key must be set").
			WithHint("specify --ca, --cert and --key")
	}
	return nil
}

// clientInfo is the part of a client's description that both kinds of bootstrap have.
type clientInfo struct {
	ID        string
	Region    string
	Zone      string
	Tenant    string
	Namespace string
	Token     *Token
}

func (p clientInfo) validate() error {
	if p.ID == "" {
		return fault.Field("id", "must not be empty")
	}
	return p.Token.validate()
}

// metadata returns the part of node.metadata with tenant, namespace and role. With a token, the
// servers supply the defaults.
func (p clientInfo) metadata(role ir.Role) map[string]any {
	ns := registry.NamespaceOf(p.Tenant, p.Namespace)
	metadata := map[string]any{MetadataRole: string(role)}
	if p.Token == nil || p.Tenant != "" {
		metadata[MetadataTenant] = ns.Tenant
	}
	if p.Token == nil || p.Namespace != "" {
		metadata[MetadataNamespace] = ns.Namespace
	}
	return metadata
}

func (p clientInfo) locality() map[string]any {
	l := map[string]any{"region": p.Region}
	if p.Zone != "" {
		l["zone"] = p.Zone
	}
	return l
}

// address is a host name or IP address, and a port.
type address struct {
	host string
	port uint16
}

func (a address) ip() bool {
	_, err := netip.ParseAddr(a.host)
	return err == nil
}

func parseAddress(field, text string) (address, error) {
	at := strings.LastIndexByte(text, ':')
	if at <= 0 {
		return address{}, fault.Field(field, "%q is not host:port", text)
	}
	host := text[:at]
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	} else if strings.Contains(host, ":") {
		return address{}, fault.Field(field, "%q must have brackets around the IPv6 address", text)
	}
	port, err := strconv.ParseUint(text[at+1:], 10, 16)
	if err != nil || host == "" {
		return address{}, fault.Field(field, "%q is not host:port", text)
	}
	return address{host: host, port: uint16(port)}, nil
}

func parseServers(servers []string) ([]address, error) {
	if len(servers) == 0 {
		return nil, fault.Field("servers", "at least one server is required")
	}
	addresses := make([]address, 0, len(servers))
	for _, s := range servers {
		a, err := parseAddress("servers", s)
		if err != nil {
			return nil, err
		}
		if a.port == 0 {
			return nil, fault.Field("servers", "%q has no port", s)
		}
		addresses = append(addresses, a)
	}
	return addresses, nil
}

// maxHops bounds the trusted proxies; real deployments have fewer.
const maxHops = 16

// ParseHops parses the number of trusted proxies in front of an Envoy. Empty means none.
func ParseHops(field, text string) (uint32, error) {
	if text == "" {
		return 0, nil
	}
	hops, err := strconv.ParseUint(text, 10, 32)
	if err != nil || hops > maxHops {
		return 0, fault.Field(field, "%q is not a valid number of proxies (0 to %d)", text, maxHops)
	}
	return uint32(hops), nil
}

// ParseListen parses the IP address and port that an Envoy listens on.
func ParseListen(field, text string) (netip.AddrPort, error) {
	if text == "" {
		return netip.AddrPort{}, fault.Field(field, "must specify the address to listen on, such as 127.0.0.1:10000")
	}
	listen, err := netip.ParseAddrPort(text)
	if err != nil || listen.Port() == 0 || listen.Addr().Zone() != "" {
		return netip.AddrPort{}, fault.Field(field, "%q is not an IP address and port", text)
	}
	return listen, nil
}

const (
	// BuiltinRole is the MetadataRole of a built-in edge. Servers that only know Envoy reject it.
	BuiltinRole = BuiltinRolePrefix + "edge"
	// BuiltinRolePrefix precedes the role of every built-in proxy, so that a server rejects a role which it has only for Envoy.
	BuiltinRolePrefix = "builtin-"
	// BuiltinNoLeader starts the error with which a server that has no leader sends a built-in proxy away.
	BuiltinNoLeader = "this server has no leader"
	// BuiltinRequireLeader is the gRPC metadata of a stream that such a server must reject.
	BuiltinRequireLeader = "supercluster-require-leader"
	// BuiltinClient is the `client` of a built-in proxy in the API.
	BuiltinClient = "builtin"
	// BuiltinAgent is its node.user_agent_name.
	BuiltinAgent = "supercluster"
)

// BuiltinNode returns the message with which a built-in proxy describes itself. Of the token, only its
// presence matters.
func BuiltinNode(o EnvoyBootstrapOptions, version string) (*corev3.Node, error) {
	role, err := o.role()
	if err != nil {
		return nil, err
	}
	metadata, err := o.listeners(role)
	if err != nil {
		return nil, err
	}
	_, err = ParseStatsLevel("stats", o.Stats, role)
	err = cmp.Or(err, o.workingSet(role, object{}, metadata), o.statsInterval(metadata))
	if err := cmp.Or(err, clientInfo{ID: o.ID}.validate(), envoyconf.AllowPaths(metadata, o.AllowPaths)); err != nil {
		return nil, err
	}
	maps.Copy(metadata, clientInfo{Tenant: o.Tenant, Namespace: o.Namespace, Token: o.Token}.metadata(BuiltinRolePrefix+role))
	if role != ir.RoleMeshGateway { // its callers report their requests
		metadata[MetadataLoad] = "true"
	}
	if o.Stats != "" {
		metadata[MetadataStats] = o.Stats
	}
	metadata[MetadataRuleSets], metadata[MetadataSecrets] = strings.Join(o.RuleSets, ","), strconv.FormatBool(o.HasSecrets)
	metadata[MetadataLinks] = "true"
	if len(o.OtherRegions) > 0 {
		metadata[MetadataFailover] = "true"
	}
	text, err := json.Marshal(metadata)
	if err != nil {
		return nil, err
	}
	n := &corev3.Node{
		Id: o.ID, Cluster: string(role), Locality: &corev3.Locality{Region: o.Region, Zone: o.Zone}, Metadata: &structpb.Struct{},
		UserAgentName: BuiltinAgent, UserAgentVersionType: &corev3.Node_UserAgentVersion{UserAgentVersion: version},
	}
	return n, n.GetMetadata().UnmarshalJSON(text)
}
