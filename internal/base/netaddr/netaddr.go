// Package netaddr tells where a connection to an IP address arrives, whichever form the address has. It is pure.
package netaddr

import "net/netip"

var (
	// nat64 is the well-known prefix that maps IPv4 addresses into IPv6 (RFC 6052).
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
	// thisHost holds the addresses that some systems deliver to the local host: 0.0.0.0/8, and the
	// IPv4-compatible forms of that network and of 127.0.0.0/8.
	thisHost = [...]netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("::/104"), netip.MustParsePrefix("::127.0.0.0/104"),
	}
)

// Destination returns an address without its zone, and as IPv4 if it is an IPv6 form of one.
func Destination(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if nat64.Contains(addr) {
		b := addr.As16()
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return addr
}

// ReachesLoopback reports whether a connection to an address can arrive at a socket that is bound to
// the loopback interface.
func ReachesLoopback(addr netip.Addr) bool {
	addr = Destination(addr)
	for _, p := range thisHost {
		if p.Contains(addr) {
			return true
		}
	}
	return addr.IsLoopback()
}
