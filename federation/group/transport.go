package group

import (
	"context"
	"net"
	"slices"
	"time"

	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// dialWithin allows for a handshake with a distant region and a lost packet.
const dialWithin = 2500 * time.Millisecond

// transport carries the traffic between the replicas. It is the listener of the group's Raft port.
type transport struct {
	*link.Tunnels
	host    *Host
	history *history
}

// namedTunnel implements wire.Named.
type namedTunnel struct{ *link.Tunnel }

// Node returns the name that the server at the other end has in the group.
func (t namedTunnel) Node() string { return roster.InZone(t.Peer().Server, idText(t.Peer().Region)) }

// Accept implements net.Listener.
func (t transport) Accept() (net.Conn, error) {
	tunnel, err := t.history.accept()
	if err != nil {
		return nil, err
	}
	return namedTunnel{tunnel}, nil
}

// dial connects to a replica. A name without a node stands for any server of its region.
func (t transport) dial(ctx context.Context, name, address string) (net.Conn, error) {
	node, zone := roster.SplitZone(name)
	tunnel, err := t.dialAt(ctx, zone, node, address)
	if err != nil && node != "" {
		tunnel, err = t.search(ctx, zone, node, address, err)
	}
	if err == nil {
		err = t.history.introduce(tunnel)
	}
	if err != nil {
		return nil, err
	}
	return namedTunnel{tunnel}, nil
}

// search looks for a server that has moved. It returns cause if there is no sign of that, or the server is not found.
func (t transport) search(ctx context.Context, zone, node, address string, cause error) (*link.Tunnel, error) {
	addresses := t.host.addressesOf(zone)
	if slices.Contains(addresses, address) && !fault.Is(cause, fault.NotFound) {
		return nil, cause
	}
	for _, other := range addresses {
		if tunnel, err := t.dialAt(ctx, zone, node, other); err == nil {
			return tunnel, nil
		}
	}
	return nil, cause
}

func (t transport) dialAt(ctx context.Context, zone, node, address string) (*link.Tunnel, error) {
	ctx, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	tunnel, err := t.Dial(ctx, idOf(zone), address)
	if err == nil && node != "" && tunnel.Peer().Server != node {
		tunnel.Close()
		return nil, fault.New(fault.NotFound, "the server at %s is %q, not %q", address, tunnel.Peer().Server, node)
	}
	return tunnel, err
}

// addressesOf returns the federation addresses of the servers of a member region.
func (h *Host) addressesOf(zone string) []string {
	peers := h.cfg.Federation.Homes()
	if zone == h.self {
		return peers.FullDocument().GetAddresses()
	}
	if p := peers.Find(idOf(zone)); p != nil {
		return p.DialAddresses()
	}
	return nil
}
