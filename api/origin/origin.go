package origin

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// origin is the scheme, host and port of a page. The zero value is not a valid origin.
type origin struct{ scheme, host, port string }

// parse returns the origin in an Origin header, or the zero value.
func parse(text string) origin {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || defaultPorts[u.Scheme] == "" || u.User != nil || u.RequestURI() != "/" {
		return origin{}
	}
	return at(u.Scheme, u.Host)
}

// at returns the origin of a host with an optional port.
func at(scheme, address string) origin {
	host, port := split(address)
	return origin{scheme, host, cmp.Or(port, defaultPorts[scheme])}
}

func (o origin) String() string {
	return o.scheme + "://" + strings.TrimSuffix(net.JoinHostPort(o.host, o.port), ":"+defaultPorts[o.scheme])
}

// split returns the host of an address, in lower case and without brackets or a trailing dot, and
// its port if it has one.
func split(address string) (host, port string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(address, "["), "]")
	}
	return strings.ToLower(strings.TrimSuffix(host, ".")), port
}

func isLoopback(host string) bool {
	if host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.Unmap().IsLoopback()
}

func schemeOf(r *http.Request) string {
	if r.TLS != nil {
		return "https"
	}
	return "http"
}

// arrivedAt reports whether a host is the IP address on which a request arrived.
func arrivedAt(r *http.Request, host string) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	addr, err := netip.ParseAddr(host)
	return ok && err == nil && addr.Unmap() == local.AddrPort().Addr().Unmap()
}
