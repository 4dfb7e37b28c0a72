package listener

import (
	"cmp"
	"errors"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/inbound"
	"supercluster/proxy/internal/known"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/xds/cidr"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	protocolHTTP        = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
	protocolHTTPS       = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
	protocolTLS         = pb.ListenerProtocol_LISTENER_PROTOCOL_TLS
	protocolPassthrough = pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH
	protocolUDP         = pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
)

var implemented = known.Fields{
	"supercluster.v1.GatewayListener": "name port protocol address http3 clients redirect_https trusted_hops proxy_protocol trusted_networks " +
		"client_ip_header normalize_slashes drop_underscore_headers idle_timeout min_tls_version keep_slashes max_connections separate_hosts " +
		"keep_header_case expected_responses client_cas",
	"supercluster.v1.ClientCertificates": "ca optional accept_invalid",
}

// settings is one immutable version of a listener.
type settings struct {
	name     string
	source   *pb.BuiltinListener
	version  uint64 // the latest listener with an address gets its socket
	protocol pb.ListenerProtocol
	bindings []binding
	proxied  bool    // connections start with a PROXY header
	peers    clients // who may send one
	clients  clients
	forwards map[string]*forward // by exact name, by ".suffix", or by "" for the rest
	tls      *serverTLS
	idle     time.Duration // for HTTP
	handler  message.Handler
	inbound  *inbound.Ports // nil unless it leads to a sidecar's application

	// destinations is nil unless it accepts the redirected connections of a sidecar's application.
	destinations *sharedDestinations

	maxConnections int  // of each socket; 0 is no limit
	mixed          bool // it terminates TLS for some server names only

	users  atomic.Int64 // of counts and logs: the set, ports and connections
	counts *stats.Listener
	logs   *accesslog.Logs
	logged []*pb.BuiltinLog
	logErr error // why logged differs from the logs of source
}

// forward is a destination of connections or datagrams.
type forward struct {
	// unreachable, if not nil, is set when no attempt to connect has succeeded.
	unreachable *atomic.Bool

	shares        shares
	passthrough   bool
	clients       clients
	attempts      int
	backoff, idle time.Duration
	hashSource    bool
}

func (s *settings) hold() *settings {
	s.users.Add(1)
	return s
}

func (s *settings) release() {
	if s.users.Add(-1) == 0 {
		s.counts.Release()
		s.logs.Close()
	}
}

func (s *settings) http() bool { return s.protocol == protocolHTTP || s.protocol == protocolHTTPS }

func parse(name string, l *pb.BuiltinListener, c Config) (*settings, error) {
	g := l.GetSettings()
	s := &settings{
		name: name, source: l, protocol: cmp.Or(g.GetProtocol(), protocolHTTP), proxied: g.GetProxyProtocol(),
		idle: durationOr(g.GetIdleTimeout(), 10*time.Minute), forwards: map[string]*forward{}, maxConnections: int(g.GetMaxConnections()),
	}
	if s.protocol < protocolHTTP || s.protocol > protocolUDP {
		return nil, fault.Field("protocol", "%v is not supported", s.protocol).WithHint("upgrade the proxy")
	}
	err := errors.Join(s.parseAddress(g, c.AllowPaths), s.clients.parse(l.GetClients()))
	if trusted := g.GetTrustedNetworks(); s.proxied {
		err = errors.Join(err, s.peers.parse(&pb.BuiltinClients{Restricted: len(trusted) > 0, Allowed: trusted}))
	}
	for _, f := range l.GetForwards() {
		err = errors.Join(err, s.addForward(f))
	}
	if m := l.GetOutbound().GetDestinations(); m != nil {
		err = errors.Join(err, s.parseDestinations(m))
	}
	if err == nil && (s.protocol == protocolHTTPS || s.protocol == protocolTLS) {
		s.tls, err = newServerTLS(l, c.Certs)
	}
	return s, err
}

func (s *settings) parseAddress(g *pb.GatewayListener, allowPaths []string) error {
	file, isFile := strings.CutPrefix(g.GetAddress(), "unix:")
	if (g.GetHttp3() || s.protocol == protocolUDP) && (isFile || s.proxied) || g.GetHttp3() && s.protocol != protocolHTTPS {
		return fault.Field("protocol", "HTTP/3 requires https, and neither it nor UDP works with a Unix socket or the PROXY protocol")
	}
	if isFile {
		allowed, err := envoyconf.ParseAllowedPaths("allow-path", allowPaths)
		if err == nil && !allowed.Allows(file) {
			return fault.New(fault.Denied, "the Unix socket %s is not in an allowed directory", file).WithHint("start the proxy with --allow-path %s", path.Dir(file))
		}
		s.bindings = []binding{{network: "unix", path: path.Clean(file)}}
		return err
	}
	ip, err := netip.ParseAddr(cmp.Or(g.GetAddress(), "0.0.0.0"))
	if err != nil || g.GetPort() > 65535 {
		return fault.Field("address", "%q with port %d is not a valid address", g.GetAddress(), g.GetPort())
	}
	at := netip.AddrPortFrom(ip.Unmap(), uint16(g.GetPort()))
	if s.protocol != protocolUDP {
		s.bindings = append(s.bindings, binding{network: "tcp", ip: at})
	}
	if s.source.GetInbound().GetIpv6() {
		s.bindings = append(s.bindings, binding{network: "tcp", ip: netip.AddrPortFrom(netip.IPv6Unspecified(), at.Port())})
	}
	if s.protocol == protocolUDP || g.GetHttp3() {
		s.bindings = append(s.bindings, binding{network: "udp", ip: at})
	}
	return nil
}

func (s *settings) parseForward(m *pb.BuiltinForward) (*forward, error) {
	idle := cmp.Or(m.GetIdleTimeout(), s.source.GetSettings().GetIdleTimeout())
	f := &forward{
		shares: sharesOf(m), passthrough: m.GetPassthrough(), attempts: max(1, int(m.GetAttempts())), hashSource: m.GetHashSource(),
		backoff: durationOr(m.GetBackoff(), 25*time.Millisecond), idle: durationOr(idle, time.Hour),
	}
	if s.protocol == protocolUDP { // nothing else ends a session
		f.idle = cmp.Or(idle.AsDuration(), time.Minute)
	}
	return f, f.clients.parse(m.GetClients())
}

func (s *settings) addForward(m *pb.BuiltinForward) error {
	f, err := s.parseForward(m)
	s.mixed = s.mixed || f.passthrough
	f.shares.open = f.shares.open || s.source.GetMeshGateway()
	if len(m.GetHosts()) == 0 {
		s.forwards[""] = f
	}
	for _, host := range m.GetHosts() {
		s.forwards[strings.ToLower(strings.TrimPrefix(host, "*"))] = f
	}
	return err
}

func durationOr(d *durationpb.Duration, otherwise time.Duration) time.Duration {
	if d == nil {
		return otherwise
	}
	return d.AsDuration()
}

// destination returns the most specific entry for a server name, or nil if the client may not use it.
func (s *settings) destination(serverName string, client netip.Addr) *forward {
	const maxName = 255
	if len(serverName) > maxName || s.source.GetUnavailable() != "" || !s.clients.contains(client) {
		return nil
	}
	f := s.entry(serverName)
	if f == nil || !f.shares.open || !f.clients.contains(client) {
		return nil
	}
	return f
}

// entry returns the most specific entry for a server name, or nil.
func (s *settings) entry(serverName string) *forward {
	name := strings.ToLower(serverName)
	f := s.forwards[name]
	for n := 1; f == nil && n < len(name); n++ {
		if name[n] == '.' {
			f = s.forwards[name[n:]]
		}
	}
	return cmp.Or(f, s.forwards[""])
}

// admits reports whether a connection that has completed its handshakes is acceptable.
func (s *settings) admits(c *conn) bool {
	switch {
	case s.protocol != c.settings.protocol, s.proxied != c.settings.proxied, !s.peers.contains(c.info.Peer.Addr()):
		return false
	case s.inbound != nil || c.caller != nil:
		return s.admitsCaller(c)
	case s.tls != nil && c.info.TLS != nil && !s.tls.admits(c.info.TLS, c.verifiedBy):
		return false
	case s.destinations != nil:
		return s.destinations.Load().admits(c)
	case s.http() && !c.passed:
		return s.clients.contains(c.info.Remote.Addr()) && (!s.mixed || s.entry(c.serverName) == nil)
	}
	return s.destinationOf(c) != nil
}

// destinationOf is destination for a connection after its handshakes. The entry must still treat TLS as they did.
func (s *settings) destinationOf(c *conn) *forward {
	if c.to != nil {
		return c.to.forward
	}
	f := s.destination(c.serverName, c.info.Remote.Addr())
	if f == nil || s.tls != nil && f.passthrough != (c.info.TLS == nil) {
		return nil
	}
	return f
}

// clients is a set of addresses. The zero value contains all.
type clients struct {
	restricted      bool
	allowed, denied []netip.Prefix // sorted and disjoint
}

var noAddress = netip.MustParseAddr(ir.NoAddress)

func (c *clients) parse(m *pb.BuiltinClients) (err error) {
	networks := func(texts []string) (all []netip.Prefix) {
		for _, text := range texts {
			p := cidr.Parse(text)
			if !p.IsValid() {
				err = fault.Field("clients", "%q is not an IP address or a CIDR range", text)
			}
			all = append(all, p)
		}
		return cidr.Disjoint(all)
	}
	*c = clients{m.GetRestricted(), networks(m.GetAllowed()), networks(m.GetDenied())}
	return err
}

func (c *clients) contains(a netip.Addr) bool {
	a = cmp.Or(a.WithZone(""), noAddress)
	return (!c.restricted || within(c.allowed, a)) && !within(c.denied, a)
}

func within(networks []netip.Prefix, a netip.Addr) bool {
	n, found := slices.BinarySearchFunc(networks, a, func(p netip.Prefix, a netip.Addr) int { return p.Addr().Compare(a) })
	return found || n > 0 && networks[n-1].Contains(a)
}
