package consul

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

const lookupTimeout = 10 * time.Second

var hostForm = lazy.Regexp(`^[\w.-]*[A-Za-z][\w.-]*$`)

// splitRecursor returns the host and the port of a recursor. The default port is 53.
func splitRecursor(address string) (string, uint16, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = strings.Trim(address, "[]"), "53"
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP != nil && !hostForm().MatchString(host) {
		return "", 0, fault.Field("--recursor", "%q is not the IP address or host name of another DNS server, with an optional port", address)
	}
	return host, uint16(number), nil
}

// resolveRecursors returns the IP addresses and ports of the recursors. Names are resolved only at the
// start, because the host may send later lookups to this agent.
func (s *settings) resolveRecursors(ctx context.Context) (resolved []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, address := range s.Recursors {
		host, port, err := splitRecursor(address)
		if err != nil {
			return nil, err
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if literal, notIP := netip.ParseAddr(host); notIP == nil { // the lookup drops its zone
			ips = []netip.Addr{literal}
		}
		if err != nil {
			return nil, fault.New(fault.Unavailable, "cannot resolve the recursor %q: %v", address, err).WithHint("specify its IP address")
		}
		slices.SortFunc(ips, func(a, b netip.Addr) int { return a.Unmap().Compare(b.Unmap()) }) // IPv4 first
		for _, ip := range ips {
			resolved = append(resolved, netip.AddrPortFrom(ip.Unmap(), port).String())
		}
		if slices.Contains(resolved, s.DNS) {
			return nil, fault.Field("--recursor", "%s is the address of this agent", address)
		}
	}
	return resolved, nil
}
