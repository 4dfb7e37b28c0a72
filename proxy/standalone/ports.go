package standalone

import (
	"io"
	"net"
	"slices"
	"strconv"

	pb "supercluster/api/gen/supercluster/v1"
)

// socket is where a listener accepts clients.
type socket struct {
	Listener string `json:"listener"`
	Address  string `json:"address,omitempty"`
	Port     uint32 `json:"port,omitempty"`
}

func (s socket) isOf(l *pb.GatewayListener) bool {
	return s.Address == l.GetAddress() && s.Port == l.GetPort()
}

func socketsOf(g *pb.Gateway) (all []socket) {
	for _, l := range g.GetListeners() {
		all = append(all, socket{l.GetName(), l.GetAddress(), l.GetPort()})
	}
	return all
}

// confine limits a gateway to sockets that the proxy could open. A listener that has moved returns, and a new one is removed.
func confine(g *pb.Gateway, opened []socket) {
	var kept []*pb.GatewayListener
	for _, l := range g.GetListeners() {
		if !slices.ContainsFunc(opened, func(s socket) bool { return s.isOf(l) }) {
			i := slices.IndexFunc(opened, func(s socket) bool { return s.Listener == l.GetName() })
			if i < 0 || slices.ContainsFunc(g.GetListeners(), opened[i].isOf) {
				continue
			}
			l.Address, l.Port = opened[i].Address, opened[i].Port
		}
		kept = append(kept, l)
	}
	g.Listeners = kept
}

// port is a network and an address.
type port [2]string

func (p port) busy() bool {
	var c io.Closer
	var err error
	if p[0] == "udp" {
		c, err = net.ListenPacket(p[0], p[1])
	} else {
		c, err = net.Listen(p[0], p[1])
	}
	if err == nil {
		_ = c.Close() // nothing was written
	}
	return err != nil
}

// busyPorts returns the ports of a gateway that cannot be opened, apart from those of the gateway that is served.
func busyPorts(wanted, served *pb.Gateway) (all []port) {
	for _, l := range wanted.GetListeners() {
		own := slices.ContainsFunc(served.GetListeners(), func(o *pb.GatewayListener) bool { return o.GetPort() == l.GetPort() })
		if own || l.GetPort() == 0 {
			continue
		}
		address := net.JoinHostPort(l.GetAddress(), strconv.Itoa(int(l.GetPort())))
		all = append(all, port{"tcp", address})
		if l.GetHttp3() || l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP {
			all = append(all, port{"udp", address})
		}
	}
	return slices.DeleteFunc(all, func(p port) bool { return !p.busy() })
}

// portsFreed reports once that the ports which made the proxy fall back can be opened.
func (r *Region) portsFreed() bool {
	if len(r.awaited) == 0 || slices.ContainsFunc(r.awaited, port.busy) {
		return false
	}
	r.awaited = nil
	return true
}
