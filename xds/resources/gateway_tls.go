package resources

import (
	"fmt"
	"maps"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	quicv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/quic/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/acmespec"
	"supercluster/xds/envoyconf"
)

// serverTLS returns the transport socket that ends TLS.
func (w gatewayListener) serverTLS(alpn ...string) (*corev3.TransportSocket, error) {
	packed, err := envoyconf.Pack(w.tlsContext(alpn...))
	return &corev3.TransportSocket{
		Name: "envoy.transport_sockets.tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: packed},
	}, err
}

func (w gatewayListener) tlsContext(alpn ...string) *tlsv3.DownstreamTlsContext {
	common := &tlsv3.CommonTlsContext{AlpnProtocols: alpn, TlsCertificateSdsSecretConfigs: references(w.secrets)}
	if w.listener.GetMinTlsVersion() == "1.3" {
		common.TlsParams = &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_3}
	}
	context := &tlsv3.DownstreamTlsContext{CommonTlsContext: common}
	if clients := w.listener.GetClients(); clients != nil {
		context.RequireClientCertificate = wrapperspb.Bool(!clients.GetOptional())
		common.ValidationContextType = &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: &tlsv3.CertificateValidationContext{
			TrustedCa: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: clients.GetCa()}},
		}}
		if clients.GetAcceptInvalid() {
			common.GetValidationContext().TrustChainVerification = tlsv3.CertificateValidationContext_ACCEPT_UNTRUSTED
			// Envoy takes the certificate of a resumed session for invalid.
			context.SessionTicketKeysType = &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{DisableStatelessSessionResumption: true}
			context.DisableStatefulSessionResumption = true
		}
	}
	return context
}

// reservedSecrets returns the name of the secret for each server name in the `hosts` of a certificate.
func (w gatewayListener) reservedSecrets() map[string]string {
	all := map[string]string{}
	for i, c := range w.listener.GetCertificates() {
		for _, host := range c.GetHosts() {
			all[host] = w.secrets[i].Name
		}
	}
	return all
}

func isReserved(c *pb.ServedCertificate) bool { return len(c.GetHosts()) > 0 }

// withoutReserved returns the secrets for Envoy, whose filter chains share all slots, and so would serve one for other names too.
func (w gatewayListener) withoutReserved() (all []*Resource) {
	for i, c := range w.listener.GetCertificates() {
		if !isReserved(c) {
			all = append(all, w.secrets[i])
		}
	}
	return all
}

// quic returns the listener for HTTP/3, which is on the UDP port of the same number.
func (w gatewayListener) quic() (*Resource, error) {
	name := w.name + http3Suffix
	socket, err := envoyconf.Pack(&quicv3.QuicDownstreamTransport{DownstreamTlsContext: w.tlsContext("h3")})
	if err != nil {
		return nil, fmt.Errorf("listener %q: %w", name, err)
	}
	chains, err := w.httpChains(hcmv3.HttpConnectionManager_HTTP3, &corev3.TransportSocket{
		Name: "envoy.transport_sockets.quic", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: socket},
	})
	if err != nil {
		return nil, fmt.Errorf("listener %q: %w", name, err)
	}
	address := w.address()
	address.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	m := &listenerv3.Listener{
		Name: name, Address: address,
		UdpListenerConfig: &listenerv3.UdpListenerConfig{QuicOptions: &listenerv3.QuicProtocolOptions{}},
		FilterChains:      chains,
	}
	if err := w.nameListener(m); err != nil {
		return nil, err
	}
	r, err := Encode(Listener, name, m)
	return r.naming(w.allSecrets()), err
}

// announceHTTP3 adds the header by which clients learn of HTTP/3 to every answer.
func announceHTTP3(m *hcmv3.HttpConnectionManager, port uint32) error {
	packed, err := envoyconf.Pack(&headerv3.HeaderMutation{Mutations: &headerv3.Mutations{ResponseMutations: []*mutationv3.HeaderMutation{{
		Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
			Header:       &corev3.HeaderValue{Key: "alt-svc", Value: fmt.Sprintf(`h3=":%d"; ma=86400`, port)},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		}},
	}}}})
	announce := &hcmv3.HttpFilter{Name: "alt-svc", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed}}
	m.HttpFilters = append([]*hcmv3.HttpFilter{announce}, m.HttpFilters...)
	return err
}

// httpsPort returns the port of the gateway's first https listener, or 0 for 443.
func (w gatewayListener) httpsPort() uint32 {
	for _, l := range w.gateway.GetListeners() {
		if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS {
			if l.GetPort() != 443 {
				return l.GetPort()
			}
			break
		}
	}
	return 0
}

// redirectToHTTPS makes a listener send every request to the first https listener of the gateway.
func (w gatewayListener) redirectToHTTPS(m *hcmv3.HttpConnectionManager) error {
	to := &routev3.RedirectAction{SchemeRewriteSpecifier: &routev3.RedirectAction_HttpsRedirect{HttpsRedirect: true}, PortRedirect: w.httpsPort()}
	entries, err := withoutRoute(&routev3.Route{Match: prefix("/"), Action: &routev3.Route_Redirect{Redirect: to}}, w.observed.Unmatched)
	hosts := []*routev3.VirtualHost{{Name: "https", Domains: []string{"*"}, Routes: entries}}
	for _, host := range slices.Sorted(maps.Keys(w.observed.Challenges)) {
		hosts = append(hosts, &routev3.VirtualHost{Name: "https", Domains: []string{host}, Routes: withChallenges(w.observed.Challenges[host], entries)})
	}
	m.StripPortMode = &hcmv3.HttpConnectionManager_StripAnyHostPort{StripAnyHostPort: true}
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{
		Name: w.name, VirtualHosts: hosts,
		ValidateClusters: wrapperspb.Bool(false), // see noCluster
	}}
	return err
}

// withChallenges puts the responses to ACME challenges before the entries of a host. No policy applies to them.
func withChallenges(challenges []*pb.StoredACMEChallenge, entries []*routev3.Route) []*routev3.Route {
	for _, c := range challenges {
		match := &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: acmespec.Path(c)}}
		entries = append([]*routev3.Route{{Match: match, Action: answering(200, acmespec.Response(c))}}, entries...)
	}
	return entries
}

// builtinChallenges returns the responses to ACME challenges by host and path.
func (w gatewayListener) builtinChallenges() map[string]string {
	all := map[string]string{}
	for _, host := range slices.Sorted(maps.Keys(w.observed.Challenges)) {
		for _, c := range w.observed.Challenges[host] {
			all[host+acmespec.Path(c)] = acmespec.Response(c)
		}
	}
	return all
}
