package listener

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// originalDestination returns the address that a client dialed before netfilter redirected its connection.
func originalDestination(raw net.Conn) (at netip.AddrPort, err error) {
	socket, ok := raw.(syscall.Conn)
	if !ok {
		return at, errors.ErrUnsupported
	}
	// Package unix has no call for this option. These two return structures that start with the wanted socket address.
	err = control(socket, func(fd int) error {
		if addressOf(raw.LocalAddr()).Addr().Is4() {
			m, err := unix.GetsockoptIPv6Mreq(fd, unix.SOL_IP, unix.SO_ORIGINAL_DST)
			if err == nil {
				at = netip.AddrPortFrom(netip.AddrFrom4([4]byte(m.Multiaddr[4:8])), binary.BigEndian.Uint16(m.Multiaddr[2:]))
			}
			return err
		}
		m, err := unix.GetsockoptIPv6MTUInfo(fd, unix.SOL_IPV6, unix.SO_ORIGINAL_DST)
		if err == nil {
			at = netip.AddrPortFrom(netip.AddrFrom16(m.Addr.Addr), binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, m.Addr.Port)))
		}
		return err
	})
	return at, err
}
