package resources

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// GatewayName returns the beginning of the names of a gateway's listeners. No listener of another Envoy begins so.
func GatewayName(namespace, gateway string) string {
	return "gateway." + namespace + "." + gateway + "."
}

// ListenerOf returns the name that a listener has in its gateway.
func ListenerOf(namespace, gateway, name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(name, GatewayName(namespace, gateway)), http3Suffix)
}

// GatewayListeners calls take for each listener of a gateway. One that cannot be built is an error of its own. certificate gives
// the secret with a certificate of the namespace, observed what a listener logs and traces.
func GatewayListeners(g *pb.Gateway, certificate func(name string) *Resource, observed func(listener string) Observed, take func(name string, r *Resource, err error)) {
	for _, l := range g.GetListeners() {
		w := gatewayListener{gateway: g, listener: l, name: GatewayName(g.GetNamespace(), g.GetName()) + l.GetName(), observed: observed(l.GetName())}
		err := w.readSecrets(certificate)
		if err != nil {
			take(w.name, nil, err)
			continue
		}
		w.secrets = w.withoutReserved()
		if l.GetAcme() != nil && len(w.secrets) == 0 { // Envoy requires a reference, and fails handshakes while it has no secret
			w.secrets = []*Resource{{Name: AutomaticName(g.GetNamespace(), "")}}
		}
		r, err := w.observed.withPlain(func(o Observed) (*Resource, error) { return w.as(o).tcp() })
		take(w.name, r, err)
		if l.GetHttp3() {
			r, err := w.observed.withPlain(func(o Observed) (*Resource, error) { return w.as(o).quic() })
			take(w.name+http3Suffix, r, err)
		}
	}
}

// http3Suffix is the end of the name of a listener for HTTP/3.
const http3Suffix = ".http3"

// gatewayListener builds the resources of a listener.
type gatewayListener struct {
	gateway  *pb.Gateway
	listener *pb.GatewayListener
	name     string
	secrets  []*Resource // with the certificates
	observed Observed
	trusted  bool // the chain being built is for the peers in trusted_networks
	outbound bool // it is the listen address of a built-in sidecar
}

func (w gatewayListener) as(o Observed) gatewayListener {
	w.observed = o
	return w
}

func (w *gatewayListener) readSecrets(certificate func(name string) *Resource) error {
	for _, c := range w.listener.GetCertificates() {
		if policy.IsCertificateName(c.GetCertificate()) {
			w.secrets = append(w.secrets, certificate(c.GetCertificate()))
			continue
		}
		s, err := fileSecret(c.GetCertificate(), c.GetKey())
		if err != nil {
			return err
		}
		w.secrets = append(w.secrets, s)
	}
	return nil
}

func (w gatewayListener) address() *corev3.Address {
	if path := socketPath(w.listener); path != "" {
		return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: path, Mode: socketMode}}}
	}
	addr, _ := netip.ParseAddr(w.listener.GetAddress()) // the registry has checked it
	return SocketAddress(netip.AddrPortFrom(addr, uint16(w.listener.GetPort())))
}

// tcp returns the listener, which is one of UDP for that protocol.
func (w gatewayListener) tcp() (*Resource, error) {
	m := &listenerv3.Listener{Name: w.name, Address: w.address(), PerConnectionBufferLimitBytes: wrapperspb.UInt32(envoyconf.BufferLimit)}
	if err := cmp.Or(w.fill(m), w.acceptProxyProtocol(m)); err != nil {
		return nil, fmt.Errorf("listener %q: %w", w.name, err)
	}
	if err := w.nameListener(m); err != nil {
		return nil, err
	}
	r, err := Encode(Listener, w.name, m)
	return r.naming(w.allSecrets()), err
}

func (w gatewayListener) fill(m *listenerv3.Listener) (err error) {
	protocol := w.listener.GetProtocol()
	if protocol == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP {
		return w.udp(m)
	}
	if socketPath(w.listener) == "" {
		m.TcpKeepalive = clientKeepalive()
	}
	switch protocol {
	case pb.ListenerProtocol_LISTENER_PROTOCOL_TLS, pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH, pb.ListenerProtocol_LISTENER_PROTOCOL_TCP:
		m.FilterChains, err = w.forwards()
	case pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS:
		m.FilterChains, err = w.https()
	default:
		m.FilterChains, err = w.httpChains(hcmv3.HttpConnectionManager_AUTO, nil)
	}
	if err != nil || protocol == pb.ListenerProtocol_LISTENER_PROTOCOL_TCP || protocol == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP {
		return err
	}
	inspector, err := envoyconf.Pack(&tlsinspectorv3.TlsInspector{})
	m.ListenerFilters = []*listenerv3.ListenerFilter{{
		Name: "envoy.filters.listener.tls_inspector", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: inspector},
	}}
	return err
}

// https returns the chains of a listener that ends TLS for requests. Envoy chooses the certificate by the host that the
// client asks for, so a further one changes no chain.
func (w gatewayListener) https() ([]*listenerv3.FilterChain, error) {
	chains, err := w.terminating()
	if err != nil {
		return nil, err
	}
	for _, host := range slices.Sorted(maps.Keys(w.listener.GetClientCas())) {
		if slices.ContainsFunc(w.listener.GetForward(), func(f *pb.Forward) bool { return slices.Contains(f.GetHosts(), host) }) {
			continue
		}
		own, err := w.verifying(host)
		if err != nil {
			return nil, err
		}
		chains = append(chains, own...)
	}
	if len(w.listener.GetForward()) == 0 {
		return chains, nil
	}
	passed, err := w.forwards()
	return append(chains, passed...), err
}

// verifying returns the chains for a server name in client_cas.
func (w gatewayListener) verifying(host string) ([]*listenerv3.FilterChain, error) {
	w.listener = proto.CloneOf(w.listener)
	w.listener.Clients = &pb.ClientCertificates{Ca: w.listener.GetClientCas()[host], Optional: true}
	chains, err := w.terminating()
	for _, chain := range chains {
		chain.FilterChainMatch = cmp.Or(chain.GetFilterChainMatch(), &listenerv3.FilterChainMatch{})
		chain.FilterChainMatch.ServerNames = []string{host}
		if chain.GetName() != "" {
			chain.Name += " " + host
		}
	}
	return chains, err
}

func (w gatewayListener) terminating() ([]*listenerv3.FilterChain, error) {
	socket, err := w.serverTLS("h2", "http/1.1")
	if err != nil {
		return nil, err
	}
	return w.httpChains(hcmv3.HttpConnectionManager_AUTO, socket)
}

// http returns the filter that serves the routes of the namespace, or redirects to https.
func (w gatewayListener) http(codec hcmv3.HttpConnectionManager_CodecType) (*listenerv3.Filter, error) {
	m, err := connectionManager(ir.RoleEdge, RouteName(ir.RoleEdge, w.gateway.GetNamespace()))
	if err != nil {
		return nil, err
	}
	m.CodecType, m.XffNumTrustedHops = codec, w.listener.GetTrustedHops()
	if w.listener.GetClients() != nil {
		m.ForwardClientCertDetails = hcmv3.HttpConnectionManager_SANITIZE_SET
		m.SetCurrentClientCertDetails = &hcmv3.HttpConnectionManager_SetCurrentClientCertDetails{Subject: wrapperspb.Bool(true), Uri: true, Dns: true}
	}
	if codec == hcmv3.HttpConnectionManager_HTTP3 {
		m.Http3ProtocolOptions = &corev3.Http3ProtocolOptions{}
	} else if w.listener.GetHttp3() {
		if err := announceHTTP3(m, w.listener.GetPort()); err != nil {
			return nil, err
		}
	}
	if w.listener.GetRedirectHttps() {
		if err := w.redirectToHTTPS(m); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(w.observed.observe(m), w.tuneRequests(m)); err != nil {
		return nil, err
	}
	if w.listener.GetKeepSlashes() && !w.listener.GetRedirectHttps() {
		err = httpfilters.KeepSlashes(m)
	} else if slices.ContainsFunc(w.gateway.GetListeners(), (*pb.GatewayListener).GetKeepSlashes) {
		err = httpfilters.SkipGuesses(m)
	}
	if err == nil && w.listener.GetClients().GetAcceptInvalid() {
		err = httpfilters.HideUnverified(m)
	}
	if err := cmp.Or(err, httpfilters.SeparateHosts(m, w.listener.GetSeparateHosts())); err != nil {
		return nil, err
	}
	return NetworkFilter(hcmName, m)
}

// NetworkFilter returns a network filter with its configuration.
func NetworkFilter(name string, config proto.Message) (*listenerv3.Filter, error) {
	packed, err := envoyconf.Pack(config)
	return &listenerv3.Filter{Name: name, ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: packed}}, err
}
