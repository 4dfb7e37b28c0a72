package proxyless

import (
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/plan"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// mutualSuffix cannot be confused with a region, whose name has no underscore.
const mutualSuffix = "@_mtls"

// MutualName returns the name of the assignment with the endpoints of a cluster that use mutual TLS.
func MutualName(cluster string) string { return cluster + mutualSuffix }

// ClusterOf returns the cluster that an assignment belongs to.
func ClusterOf(assignment string) string { return strings.TrimSuffix(assignment, mutualSuffix) }

// Assignments are the endpoints of a cluster, divided by transport. gRPC has one transport for a whole
// cluster, so a client uses one of the two.
type Assignments struct {
	Plain, Mutual *ir.Endpoints
	// UseMutual is set if at least half of the weight in the nearest tier uses mutual TLS, or if there
	// are no endpoints. The clients then keep at least half of that tier while a service joins the mesh.
	UseMutual bool
}

// Divide returns the assignments of a cluster for clients with a workload identity.
func Divide(c ir.Cluster, e *ir.Endpoints) Assignments {
	// Only the backend's own certificate could secure a call to a service with `tls` outside the mesh.
	plain := func(ep plan.Endpoint) bool {
		return !ep.Mutual && c.TLS == nil && c.ProxyProtocol == 0 && ep.Host == ""
	}
	// gRPC sends SNI only with an experimental option, of which xDS says nothing. Without SNI, a sidecar
	// forwards to the default port, whereas a mesh gateway closes the connection.
	mutual := func(ep plan.Endpoint) bool {
		return ep.Mutual && ep.Host == "" && (c.Port == "" || ep.Addr.Port() != ep.SidecarPort) && !e.NeedServerName[ep.Addr]
	}
	a := Assignments{Plain: only(e, e.Name, plain), Mutual: only(e, MutualName(e.Name), mutual), UseMutual: true}
	for _, tier := range e.Tiers {
		if p, m := weight(tier, plain), weight(tier, mutual); p+m > 0 {
			a.UseMutual = m >= p
			break
		}
	}
	return a
}

// only returns the serving endpoints that meet a condition.
func only(e *ir.Endpoints, name string, keep func(plan.Endpoint) bool) *ir.Endpoints {
	out := &ir.Endpoints{Name: name, Near: e.Near}
	for _, tier := range e.Tiers {
		all := tier.Localities
		tier.Localities = nil
		for _, l := range all {
			l.Endpoints = slices.DeleteFunc(slices.Clone(l.Endpoints), func(ep plan.Endpoint) bool { return !keep(ep) })
			if len(l.Endpoints) > 0 {
				tier.Localities = append(tier.Localities, l)
			}
		}
		if len(tier.Localities) > 0 {
			out.Tiers = append(out.Tiers, tier)
		}
	}
	return out
}

func weight(tier plan.Tier, counts func(plan.Endpoint) bool) (sum uint64) {
	for _, l := range tier.Localities {
		for _, ep := range l.Endpoints {
			if counts(ep) {
				sum += uint64(max(ep.Weight, 1))
			}
		}
	}
	return sum
}

// MutualCluster returns a cluster like resources.GRPCCluster that uses mutual TLS. It names another
// assignment, which gRPC waits for before it switches, so transport and endpoints change together.
func MutualCluster(c ir.Cluster, leastRequest bool) (*resources.Resource, error) {
	plain, err := resources.GRPCCluster(c, leastRequest)
	if err != nil {
		return nil, err
	}
	var m clusterv3.Cluster
	if err := proto.Unmarshal(plain.Message, &m); err != nil {
		return nil, err
	}
	context := &tlsv3.UpstreamTlsContext{Sni: ir.ServerName(c.Service, c.Port)}
	// Without a matcher, gRPC would accept any workload. No certificate has this name.
	ids := []string{"spiffe://invalid"}
	if c.Peer != nil && len(c.Peer.IDs) > 0 {
		context.Sni, ids = c.Peer.ServerName, c.Peer.IDs
	}
	context.CommonTlsContext = fromFiles(ids)
	m.EdsClusterConfig.ServiceName = MutualName(c.Name)
	if m.TransportSocket, err = tlsSocket(context); err != nil {
		return nil, err
	}
	return resources.Encode(resources.Cluster, c.Name, &m)
}

// fromFiles returns TLS settings that use the certificate provider of the bootstrap. Without ids, the
// peer may be any workload.
func fromFiles(ids []string) *tlsv3.CommonTlsContext {
	provider := &tlsv3.CertificateProviderPluginInstance{InstanceName: resources.CertificateProvider}
	validation := &tlsv3.CertificateValidationContext{CaCertificateProviderInstance: provider}
	for _, id := range ids {
		//lint:ignore SA1019 gRPC does not read match_typed_subject_alt_names
		validation.MatchSubjectAltNames = append(validation.MatchSubjectAltNames, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: id}}) //nolint:staticcheck // as above
	}
	return &tlsv3.CommonTlsContext{
		TlsCertificateProviderInstance: provider,
		ValidationContextType:          &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation},
	}
}

func tlsSocket(context proto.Message) (*corev3.TransportSocket, error) {
	config, err := envoyconf.Pack(context)
	return &corev3.TransportSocket{Name: "envoy.transport_sockets.tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: config}}, err
}
