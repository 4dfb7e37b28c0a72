//go:build !linux

package listener

import (
	"errors"
	"net"
	"net/netip"
)

// originalDestination fails, because only Linux redirects connections.
func originalDestination(net.Conn) (netip.AddrPort, error) {
	return netip.AddrPort{}, errors.ErrUnsupported
}
