package policy

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	maxNetworks    = 256 // in each list of a listener
	maxIdleTimeout = 30 * 24 * time.Hour
)

// normalBind checks the address and port of a listener.
func normalBind(field string, l *pb.GatewayListener) error {
	if valid.IsSocket(l.GetAddress()) {
		return cmp.Or(valid.Socket(field+".address", l.GetAddress()), fitsSocket(field, l))
	}
	if l.GetPort() == 0 || l.GetPort() > 65535 {
		return fault.Field(field+".port", "%d is not a valid port", l.GetPort()).WithHint("use 1 to 65535")
	}
	address, err := netip.ParseAddr(cmp.Or(l.GetAddress(), "0.0.0.0"))
	if err != nil || address.Zone() != "" {
		return fault.Field(field+".address", "%s is not a valid IP address", valid.Quote(l.GetAddress())).WithHint("use 0.0.0.0 for all IPv4 addresses or :: for all IPv6 addresses")
	}
	l.Address = address.String()
	return nil
}

// fitsSocket rejects the settings that need an IP address.
func fitsSocket(field string, l *pb.GatewayListener) error {
	const unknown = "requires proxy_protocol on a Unix socket, whose clients have no address"
	switch {
	case l.GetPort() != 0:
		return fault.Field(field+".port", "is not valid for a Unix socket").WithHint("remove the port")
	case l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP:
		return fault.Field(field+".protocol", "udp is not valid for a Unix socket")
	case l.GetHttp3():
		return fault.Field(field+".http3", "is not valid for a Unix socket")
	case len(l.GetTrustedNetworks()) > 0:
		return fault.Field(field+".trusted_networks", "is not valid for a Unix socket, whose peers have no address").
			WithHint("use trusted_hops or proxy_protocol, and restrict access with the permissions of the directory")
	case len(l.GetAllowClients()) > 0 && !l.GetProxyProtocol():
		return fault.Field(field+".allow_clients", unknown)
	case len(l.GetDenyClients()) > 0 && !l.GetProxyProtocol():
		return fault.Field(field+".deny_clients", unknown)
	}
	return nil
}

// normalClients checks who may connect to a listener, and who may state a client's address.
func normalClients(field string, l *pb.GatewayListener) error {
	if err := cmp.Or(
		networks(field+".trusted_networks", l.GetTrustedNetworks()),
		networks(field+".allow_clients", l.GetAllowClients()),
		networks(field+".deny_clients", l.GetDenyClients()),
	); err != nil {
		return err
	}
	trusts := len(l.GetTrustedNetworks()) > 0
	switch {
	case trusts && l.GetTrustedHops() > 0:
		return fault.Field(field+".trusted_networks", "cannot be combined with trusted_hops").WithHint("remove one of them")
	case l.GetProxyProtocol() && l.GetHttp3():
		return fault.Field(field+".http3", "cannot be combined with proxy_protocol, because QUIC connections have no PROXY header").WithHint("remove one of them")
	case l.GetClientIpHeader() == "":
		return nil
	case !trusts:
		return fault.Field(field+".client_ip_header", "requires trusted_networks, or any client could choose its address").
			WithHint("list the addresses of the proxies in front of the listener")
	}
	l.ClientIpHeader = strings.ToLower(l.GetClientIpHeader())
	if l.GetDropUnderscoreHeaders() && strings.Contains(l.GetClientIpHeader(), "_") {
		return fault.Field(field+".client_ip_header", "%s is removed by drop_underscore_headers", valid.Quote(l.GetClientIpHeader()))
	}
	if slices.Contains([]string{"host", "forwarded"}, l.GetClientIpHeader()) {
		return fault.Field(field+".client_ip_header", "%s does not hold a plain IP address", valid.Quote(l.GetClientIpHeader())).
			WithHint("use x-forwarded-for, or a header such as x-real-ip")
	}
	return headerName(field+".client_ip_header", l.GetClientIpHeader())
}

// networks checks a list of IP addresses and CIDR ranges.
func networks(field string, all []string) error {
	if n := len(all); n > maxNetworks {
		return fault.Field(field, "has %d entries, the limit is %d", n, maxNetworks)
	}
	for i, text := range all {
		address, err := netip.ParseAddr(text)
		if prefix, notPrefix := netip.ParsePrefix(text); notPrefix == nil {
			address, err = prefix.Addr(), nil
		}
		switch {
		case err != nil || address.Zone() != "":
			return fault.Field(valid.Indexed(field, i), "%s is not a valid IP address or CIDR range", valid.Quote(text)).WithHint("for example, 10.0.0.0/8")
		case address.Is4In6():
			return fault.Field(valid.Indexed(field, i), "%s is an IPv4-mapped address, which matches no IPv4 client", valid.Quote(text)).
				WithHint("write it in IPv4 notation, such as %s", address.Unmap())
		}
	}
	return nil
}

// normalSessions checks the idle timeout and the TLS version of a listener.
func normalSessions(field string, l *pb.GatewayListener) error {
	if v := l.GetMinTlsVersion(); v != "" && v != "1.2" && v != "1.3" {
		return fault.Field(field+".min_tls_version", "%s is not a supported TLS version", valid.Quote(v)).WithHint(`use "1.2" or "1.3"`)
	}
	switch idle := l.GetIdleTimeout(); {
	case idle == nil:
		return nil
	case idle.AsDuration() != 0:
		return valid.Duration(field+".idle_timeout", &l.IdleTimeout, 0, time.Second, maxIdleTimeout)
	case l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP:
		return fault.Field(field+".idle_timeout", "cannot be disabled for protocol udp, because nothing else ends a session").WithHint("use at least 1s")
	}
	return nil
}
