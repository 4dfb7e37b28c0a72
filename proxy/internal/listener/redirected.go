package listener

import (
	"net"
	"net/netip"
	"slices"

	"supercluster/xds/resources"
)

// acceptRedirected serves a connection that the kernel has sent to a transparent sidecar. One for the sidecar port
// belongs to the listener of that port.
func (p *port) acceptRedirected(raw net.Conn) {
	to, err := originalDestination(raw)
	if err == nil {
		if owner := p.set.holdSidecarPort(to); owner != nil {
			defer owner.tasks.Done()
			owner.start(raw, to)
			return
		}
	}
	// The proxy's own ports could loop, and a loopback address must not be reachable from another host.
	own := []uint16{resources.OutboundPort, resources.InboundPort, resources.StatusPort, p.socket.at.ip.Port()}
	if a := to.Addr(); err != nil || slices.Contains(own, to.Port()) || a.IsLoopback() || a.IsUnspecified() || a.Is4() && a.As4()[0] == 0 {
		p.current.Load().counts.Rejected()
		_ = raw.Close()
		return
	}
	if to.Addr().IsLinkLocalUnicast() {
		to = netip.AddrPortFrom(to.Addr().WithZone(addressOf(raw.RemoteAddr()).Addr().Zone()), to.Port())
	}
	p.start(raw, to)
}

// holdSidecarPort returns the sidecar port at an address, or nil. The caller must call Done on its tasks.
func (s *Set) holdSidecarPort(to netip.AddrPort) (owner *port) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.allPorts() {
		ports := p.current.Load().inbound
		open := !p.sealed && ports != nil && !ports.Redirected()
		if open && p.at.overlaps(binding{network: "tcp", ip: to}) && (owner == nil || s.draining[owner]) {
			owner = p
		}
	}
	if owner != nil {
		owner.tasks.Add(1)
	}
	return owner
}

// seal ends the handovers to a draining sidecar port. It first lets the redirected ports that drain with it pass on
// what they have accepted.
func (p *port) seal() {
	s := p.set
	s.mu.Lock()
	var senders []*port
	for other := range s.draining {
		if other.current.Load().inbound.Redirected() {
			senders = append(senders, other)
		}
	}
	s.mu.Unlock()
	for _, other := range senders {
		<-other.acceptEnded
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.sealed = true
}
