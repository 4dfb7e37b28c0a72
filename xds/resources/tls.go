package resources

import (
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// backendTLS returns the transport socket of an Envoy's cluster; nil for plain text.
// A certificate for one of the hosts is also accepted.
func backendTLS(c ir.Cluster, certificate []*Resource, hosts ...string) (*corev3.TransportSocket, error) {
	if c.TLS == nil {
		return nil, nil
	}
	common := &tlsv3.CommonTlsContext{
		// As a client Envoy speaks 1.2 at most unless it is told otherwise.
		TlsParams: &tlsv3.TlsParameters{
			TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2, TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3,
		},
		AlpnProtocols: alpn(c.Protocol), TlsCertificateSdsSecretConfigs: references(certificate),
	}
	if !c.TLS.GetInsecureSkipVerify() {
		names := c.Connection.GetNames()
		if len(hosts) > 0 {
			names = append([]string{c.TLS.GetName()}, hosts...)
		}
		if c.Connection == nil && c.TLSAddresses != "" && len(hosts) != 1 {
			names = append(strings.Fields(c.TLSAddresses), hosts...)
		}
		common.ValidationContextType = &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: verification(c.TLS, names)}
	}
	context := &tlsv3.UpstreamTlsContext{CommonTlsContext: common, Sni: sniOf(c.TLS)}
	if c.HostSNI && !slices.ContainsFunc(hosts, func(host string) bool { return !registry.IsServerName(host) }) {
		if len(hosts) == 1 {
			context.Sni = hosts[0]
		}
		context.AutoHostSni = len(hosts) > 1
	}
	options, err := envoyconf.Pack(context)
	if err != nil {
		return nil, err
	}
	return &corev3.TransportSocket{
		Name: "envoy.transport_sockets.tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: options},
	}, nil
}

// clientCertificate returns the secret with the certificate that Envoy shows to instances, if there is one.
func clientCertificate(t *pb.BackendTLS) ([]*Resource, error) {
	if t.GetCertificate() == "" {
		return nil, nil
	}
	s, err := fileSecret(t.GetCertificate(), t.GetKey())
	return []*Resource{s}, err
}

// alpn returns the protocol that the HTTP options of the cluster have; none for TCP.
func alpn(p pb.Protocol) []string {
	switch p {
	case pb.Protocol_PROTOCOL_TCP:
		return nil
	case pb.Protocol_PROTOCOL_GRPC, pb.Protocol_PROTOCOL_HTTP2:
		return []string{"h2"}
	default:
		return []string{"http/1.1"}
	}
}

// verification requires a certificate that an authority signed for one of the names, by default that of t.
func verification(t *pb.BackendTLS, names []string) *tlsv3.CertificateValidationContext {
	ca := proxyFile(envoyconf.SystemRoots)
	if t.GetCa() != policy.SystemCA {
		ca = &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: t.GetCa()}}
	}
	if len(names) == 0 {
		names = []string{t.GetName()}
	}
	context := &tlsv3.CertificateValidationContext{TrustedCa: ca}
	for _, name := range names {
		kind := tlsv3.SubjectAltNameMatcher_DNS
		if isAddress(name) {
			kind = tlsv3.SubjectAltNameMatcher_IP_ADDRESS
		} else if policy.IsURIName(name) {
			kind = tlsv3.SubjectAltNameMatcher_URI
		}
		context.MatchTypedSubjectAltNames = append(context.MatchTypedSubjectAltNames, &tlsv3.SubjectAltNameMatcher{SanType: kind, Matcher: envoyconf.Exactly(name)})
	}
	return context
}

func proxyFile(path string) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: path}}
}

// sniOf returns the name that is sent (SNI); it is never an address.
func sniOf(t *pb.BackendTLS) string {
	if t.GetSni() != "" || isAddress(t.GetName()) {
		return t.GetSni()
	}
	return t.GetName()
}

func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

// Warnings returns what a service definition means for clients and may not be meant.
func Warnings(s *pb.Service) []string {
	speaks := s.GetProtocol() == pb.Protocol_PROTOCOL_GRPC
	for _, p := range s.GetPorts() {
		speaks = speaks || p.GetProtocol() == pb.Protocol_PROTOCOL_GRPC
	}
	if speaks && s.GetProxyProtocol() != pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
		return []string{"not supported for proxyless gRPC clients (xds:///), which do not receive instances that expect a PROXY header: connect to the service through Envoy"}
	}
	if s.GetTls() == nil || !speaks {
		return nil
	}
	return []string{"not supported for proxyless gRPC clients (xds:///), which do not receive instances that use TLS: connect to the service through Envoy"}
}

// GRPCReachable returns what gRPC clients get of the endpoints of a cluster: none if they speak TLS. These clients need xDS credentials in
// the program and certificate providers in the bootstrap, and would send plain text without them. Nor can they send a PROXY header.
func GRPCReachable(c ir.Cluster, e *ir.Endpoints) *ir.Endpoints {
	if c.TLS == nil && c.ProxyProtocol == pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
		return e
	}
	return &ir.Endpoints{Name: e.Name}
}
