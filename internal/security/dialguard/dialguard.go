// Package dialguard restricts where a server connects to on behalf of its users, as it does for
// health checks. Whoever configures such a target chooses its address, and the server may reach
// hosts that this user cannot.
//
// A Guard checks the address that a socket is about to connect to, after name resolution, so neither
// a DNS name nor a redirect bypasses it. An HTTP proxy does: clients that use a Guard must not use
// one. A Guard is immutable and safe for concurrent use.
package dialguard

import (
	"net"
	"net/netip"
	"slices"
	"syscall"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/netaddr"
)

// metadataAddrs are the metadata services of cloud providers outside the link-local ranges.
var metadataAddrs = []netip.Addr{
	netip.MustParseAddr("100.100.100.200"), // Alibaba
	netip.MustParseAddr("192.0.0.192"),     // Oracle
	netip.MustParseAddr("168.63.129.16"),   // Azure
	netip.MustParseAddr("fd00:ec2::254"),   // EC2 over IPv6
}

// Guard decides which addresses are allowed. It always rejects unspecified and multicast addresses.
type Guard struct {
	// Who is the subject of error messages, such as "health checks".
	Who string
	// AllowLinkLocal allows link-local addresses and cloud metadata services.
	AllowLinkLocal bool
	// DenyLoopback rejects the loopback interface. Set it for targets that were written with a
	// tenant-bound credential.
	DenyLoopback bool
	// ServerHint, if set, is the hint of ServerError.
	ServerHint string
}

// Check returns an error of kind Denied if the guard does not allow an address.
func (g Guard) Check(addr netip.Addr) error {
	switch addr = netaddr.Destination(addr); {
	case !addr.IsValid():
		return g.denied(addr, "is not an IP address")
	case addr.IsUnspecified():
		return g.denied(addr, "is the unspecified address")
	case addr.IsMulticast() || addr == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return g.denied(addr, "is a multicast address")
	case g.DenyLoopback && netaddr.ReachesLoopback(addr):
		return g.denied(addr, "is a loopback address, and the target was written with a tenant-bound credential")
	case g.AllowLinkLocal:
		return nil
	case addr.IsLinkLocalUnicast():
		return g.denied(addr, "is link-local")
	case slices.Contains(metadataAddrs, addr):
		return g.denied(addr, "is a metadata service")
	}
	return nil
}

func (g Guard) denied(addr netip.Addr, why string) error {
	return fault.New(fault.Denied, "%s must not connect to %v: it %s", g.Who, addr, why)
}

// Permit applies Check to the address that a socket is about to connect to, and returns it parsed. It also
// rejects the servers of the region, which may trust connections from their own machine.
func (g Guard) Permit(address string, isServer func(netip.AddrPort) bool) (netip.AddrPort, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return to, fault.Wrap(fault.Denied, err, "%s can only connect to IP addresses", g.Who)
	}
	if err := g.Check(to.Addr()); err != nil {
		return to, err
	}
	if isServer(to) {
		return to, g.ServerError(to)
	}
	return to, nil
}

// ServerError returns the error for the address of a server of the region.
func (g Guard) ServerError(to netip.AddrPort) error {
	err := fault.New(fault.Denied, "%s must not connect to %v: it belongs to a server of this region", g.Who, to)
	err.Hint = g.ServerHint
	return err
}

// Dialer returns a dialer that connects only to addresses that the guard allows.
func (g Guard) Dialer() *net.Dialer {
	return &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return fault.Wrap(fault.Denied, err, "%s is not an IP address", address)
		}
		return g.Check(to.Addr())
	}}
}
