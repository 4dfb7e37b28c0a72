package registry

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
)

const (
	maxListeners   = 64
	maxServed      = 256 // certificates and forwards of a listener
	maxServedHosts = 100
	maxProxies     = 1000
)

// GatewayView is a gateway as the view shows it.
type GatewayView = RecordView[*pb.Gateway]

// GatewayKey names a gateway.
type GatewayKey struct {
	NamespaceKey
	Name string
}

// Compare orders gateways by tenant, namespace and name.
func (k GatewayKey) Compare(o GatewayKey) int {
	return cmp.Or(strings.Compare(k.Tenant, o.Tenant), strings.Compare(k.Namespace, o.Namespace), strings.Compare(k.Name, o.Name))
}

// Gateway finds a gateway.
func (v *View) Gateway(k GatewayKey) (*GatewayView, bool) {
	return policy[*GatewayView](v, record.KindGateway, k.Tenant, k.Namespace, k.Name)
}

// Gateways lists the gateways of a namespace by name.
func (v *View) Gateways(tenant, namespace string) iter.Seq[*GatewayView] {
	return policies[*GatewayView](v, record.KindGateway, tenant, namespace)
}

// socket is a port of one transport on an address.
type socket struct {
	udp     bool
	port    uint32
	address string
}

func normalGateway(m *pb.Gateway) error {
	const field = "gateway.listeners"
	switch n := len(m.GetListeners()); {
	case n == 0:
		return fault.Field(field, "is empty").WithHint("such as listeners: [{name: web, port: 80, protocol: http}]")
	case n > maxListeners:
		return fault.Field(field, "has %d listeners, the limit is %d", n, maxListeners)
	}
	if n := len(m.GetProxies()); n > maxProxies {
		return fault.Field("gateway.proxies", "has %d names, the limit is %d", n, maxProxies)
	}
	for i, name := range m.GetProxies() {
		if err := line(indexed("gateway.proxies", i), name, maxHost); err != nil {
			return err
		}
	}
	if err := normalServes(m); err != nil {
		return err
	}
	names, sockets := map[string]int{}, map[socket]int{}
	for i, l := range m.GetListeners() {
		at := indexed(field, i)
		if err := normalListener(at, l); err != nil {
			return err
		}
		if first, twice := names[l.GetName()]; twice {
			return fault.Field(at+".name", "is that of %s too", indexed(field, first))
		}
		names[l.GetName()] = i
		if len(m.GetProxies()) == 0 && slices.ContainsFunc(l.GetCertificates(), func(c *pb.ServedCertificate) bool { return IsCertificateName(c.GetCertificate()) }) {
			return fault.Field("gateway.proxies", "is empty, and whoever is this gateway gets the key of a certificate").
				WithHint("list the proxies that may be it, by the names in their certificates: proxies: [edge-1]; `*` is every proxy of the namespace")
		}
		for _, s := range socketsOf(l) {
			if first, taken := sockets[s]; taken {
				return fault.Field(at+".port", "%d is that of %s too", l.GetPort(), indexed(field, first))
			}
			sockets[s] = i
		}
	}
	return nil
}

func socketsOf(l *pb.GatewayListener) []socket {
	udp := l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
	all := []socket{{udp, l.GetPort(), l.GetAddress()}}
	if l.GetHttp3() {
		all = append(all, socket{true, l.GetPort(), l.GetAddress()})
	}
	return all
}

func normalListener(field string, l *pb.GatewayListener) error {
	if err := label(field+".name", l.GetName()); err != nil {
		return err
	}
	if l.GetPort() == 0 || l.GetPort() > 65535 {
		return fault.Field(field+".port", "%d is no port", l.GetPort()).WithHint("use 1 to 65535")
	}
	address, err := netip.ParseAddr(cmp.Or(l.GetAddress(), "0.0.0.0"))
	if err != nil || address.Zone() != "" {
		return fault.Field(field+".address", "%s is no IP address", shown(l.GetAddress())).WithHint("0.0.0.0 is all of IPv4, :: all of IPv6")
	}
	l.Address = address.String()
	if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UNSPECIFIED {
		l.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
	}
	if err := fitsProtocol(field, l); err != nil {
		return err
	}
	if err := normalCertificates(field, l); err != nil {
		return err
	}
	return normalForwards(field, l)
}

// fitsProtocol refuses settings that mean nothing to the protocol of a listener.
func fitsProtocol(field string, l *pb.GatewayListener) error {
	protocol := l.GetProtocol()
	name := strings.ToLower(strings.TrimPrefix(protocol.String(), "LISTENER_PROTOCOL_"))
	is := func(some ...pb.ListenerProtocol) bool { return slices.Contains(some, protocol) }
	const (
		http        = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP
		https       = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
		tls         = pb.ListenerProtocol_LISTENER_PROTOCOL_TLS
		passthrough = pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH
	)
	for _, s := range []struct {
		name      string
		set, fits bool
		hint      string
	}{
		{"certificates", len(l.GetCertificates()) > 0, is(https, tls), "they are for https and tls"},
		{"clients", l.GetClients() != nil, is(https, tls), "client certificates are for https and tls"},
		{"http3", l.GetHttp3(), is(https), "HTTP/3 is for https"},
		{"redirect_https", l.GetRedirectHttps(), is(http), "it is for http"},
		{"trusted_hops", l.GetTrustedHops() != 0, is(http, https), "it is for http and https"},
		{"forward", len(l.GetForward()) > 0, !is(http, https), "the routes of the namespace say where requests go"},
	} {
		if s.set && !s.fits {
			return fault.Field(field+"."+s.name, "is not taken for %s", name).WithHint("%s", s.hint)
		}
	}
	switch {
	case is(https, tls) && len(l.GetCertificates()) == 0:
		return fault.Field(field+".certificates", "is empty").WithHint("certificates: [{certificate: /etc/envoy/tls.crt, key: /etc/envoy/tls.key}]")
	case !is(http, https) && len(l.GetForward()) == 0:
		return fault.Field(field+".forward", "is empty").WithHint("say where connections go: forward: [{service: web}]")
	case !is(passthrough, tls) && len(l.GetForward()) > 1:
		return fault.Field(field+".forward", "has %d services, but %s tells no hosts apart", len(l.GetForward()), name).WithHint("name one, and use a port for each")
	case l.GetTrustedHops() > 16:
		return fault.Field(field+".trusted_hops", "%d is above 16", l.GetTrustedHops())
	}
	return nil
}

// IsCertificateName reports whether a gateway names a certificate of its namespace, and not a file.
func IsCertificateName(certificate string) bool { return isLabel(certificate) }

func normalCertificates(field string, l *pb.GatewayListener) error {
	if n := len(l.GetCertificates()); n > maxServed {
		return fault.Field(field+".certificates", "has %d, the limit is %d", n, maxServed)
	}
	for i, c := range l.GetCertificates() {
		at := indexed(field+".certificates", i)
		if c.GetCertificate() == "" {
			return fault.Field(at+".certificate", "is missing").WithHint(proxyFileHint)
		}
		if IsCertificateName(c.GetCertificate()) {
			if c.GetKey() != "" {
				return fault.Field(at+".key", "is not taken beside the certificate %q, which has its own", c.GetCertificate()).
					WithHint("leave it out, or write the path of the certificate too, from `/`")
			}
			continue
		}
		if err := proxyFiles(at, c.GetCertificate(), c.GetKey()); err != nil {
			return err
		}
	}
	switch ca := l.GetClients().GetCa(); {
	case l.GetClients() == nil:
		return nil
	case ca == "" || ca == SystemCA:
		return fault.Field(field+".clients.ca", "is missing").WithHint("write the certificates of the authorities in PEM whose clients may connect")
	default:
		return normalCA(field+".clients.ca", &l.Clients.Ca)
	}
}

// forwardHosts checks the hosts whose connections go to a service. taken has those of the others, and "" for every other host.
func forwardHosts(field string, hosts *[]string, taken map[string]string) error {
	if n := len(*hosts); n > maxServedHosts {
		return fault.Field(field+".hosts", "has %d hosts, the limit is %d", n, maxServedHosts)
	}
	for i, h := range *hosts {
		at := indexed(field+".hosts", i)
		h = plainHost(h)
		if err := host(at, h); err != nil {
			return err
		}
		if h == "*" || isAddress(h) {
			return fault.Field(at, "%s is no name that clients of TLS ask for", shown(h)).WithHint("leave hosts out for every other host")
		}
		if other, twice := taken[h]; twice {
			return fault.Field(at, "%q is in %s too", h, other)
		}
		taken[h] = field
		(*hosts)[i] = h
	}
	if len(*hosts) == 0 {
		if other, twice := taken[""]; twice {
			return fault.Field(field+".hosts", "is empty, as in %s: only one is for every other host", other)
		}
		taken[""] = field
	}
	return nil
}

func normalForwards(field string, l *pb.GatewayListener) error {
	if n := len(l.GetForward()); n > maxServed {
		return fault.Field(field+".forward", "has %d, the limit is %d", n, maxServed)
	}
	taken := map[string]string{}
	for i, f := range l.GetForward() {
		at := indexed(field+".forward", i)
		if err := forwardHosts(at, &f.Hosts, taken); err != nil {
			return err
		}
		if err := destination(at, f.GetService(), "", f.GetPort()); err != nil {
			return err
		}
	}
	return nil
}
