package region

import (
	"net"
	"net/netip"
)

// HTTPAddress returns the address at which clients reach the HTTP API of a node. If the node
// advertises a wildcard address, the host is that of its Raft port.
func (n NodeStatus) HTTPAddress() string {
	host, port, err := net.SplitHostPort(n.HTTP)
	if ip, _ := netip.ParseAddr(host); err != nil || host != "" && !ip.IsUnspecified() {
		return n.HTTP
	}
	if host, _, err = net.SplitHostPort(n.Raft); err != nil {
		return n.HTTP
	}
	return net.JoinHostPort(host, port)
}
