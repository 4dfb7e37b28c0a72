package gatewayapi

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// convertForwarding finds the backends of a TLSRoute, a TCPRoute or a UDPRoute.
func (c *cluster) convertForwarding(r *route, result *outcome) {
	rule := c.newRule(r, r.spec.get("rules"))
	var references []*field
	for _, f := range rule.spec.items() {
		f.get("name").value()
		references = append(references, f.get("backendRefs").items()...)
	}
	backends := c.convertBackends(rule, references)
	alone := &pb.GatewayListener{Name: "check", Port: 1, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, Forward: []*pb.Forward{{Backends: backends}}}
	switch {
	case !rule.spec.understood("") || !r.understood() || len(backends) == 0:
	case rule.closed:
		result.note("%s", cmp.Or(rule.cause, "a rule cannot be served"))
	default:
		if err := c.valid(&pb.Gateway{Name: "check", Listeners: []*pb.GatewayListener{alone}}); err != nil {
			result.note("%v", err)
			return
		}
		c.forwards[r] = backends
		result.open++
	}
}

// addForwards completes the TLS, TCP and UDP listeners of a gateway. The oldest route for a host receives its connections.
func (c *cluster) addForwards(s *served) {
	for _, port := range s.message.GetListeners() {
		listeners := s.ports[Port{port.GetPort(), port.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP}]
		taken := map[string]bool{}
		for _, l := range listeners {
			if l.isHTTP() {
				break
			}
			for _, r := range l.routes {
				for _, a := range r.attachments {
					if a.listener == l && !c.forward(port, taken, a, c.fitting(s, r), maxPerPort-len(listeners)) {
						c.leaveOut(s, r, problemf("TooManyRoutes", "the route is not served, because port %d of %s has too many", l.Number, s.Reference))
					}
				}
			}
			// Its other connections are closed, so that they do not reach a wider listener.
			if c.valid(&pb.Route{Name: "check", Hosts: []string{l.hostname}, Service: "check"}) == nil {
				c.forward(port, taken, attachment{l, []string{l.hostname}}, nil, maxPerPort)
			}
		}
	}
}

// leaveOut withdraws the acceptance of a route by the parents that belong to a gateway.
func (c *cluster) leaveOut(s *served, r *route, why *problem) {
	for i, p := range r.parents {
		if p.parent.gateway == s.gateway && p.problem == nil {
			c.status(r.object).Parents[i].Conditions[0] = condition(accepted, why)
		}
	}
}

// maxForwardBytes keeps the gateway document within the size of a record. A backend can have 64 KiB of CA certificates.
const maxForwardBytes = 256 << 10

// fitting returns the backends of a route, or nil if the gateway document has no room for them.
func (c *cluster) fitting(s *served, r *route) []*pb.Backend {
	size := proto.Size(&pb.Forward{Backends: c.forwards[r]})
	if s.forwardBytes+size > maxForwardBytes {
		c.leaveOut(s, r, problemf("TooManyRoutes", "the connections are closed, because the backends of %s and their CA certificates exceed 256 KiB", s.Reference))
		return nil
	}
	s.forwardBytes += size
	return c.forwards[r]
}

// forward adds the hosts that are not taken to a port, and reports whether there was room. Without backends, it closes them.
func (c *cluster) forward(port *pb.GatewayListener, taken map[string]bool, a attachment, backends []*pb.Backend, room int) bool {
	if c.isGuarded(a.parent.Reference, a.name) || c.isGuarded(a.parent.gateway.Reference, "") || backends == nil {
		backends = []*pb.Backend{{Status: 500}}
	}
	var named []string
	var groups [][]string
	for _, host := range a.hosts {
		if host == "*" && !taken[host] {
			groups = append(groups, nil)
		} else if !taken[host] {
			named = append(named, host)
		}
	}
	const maxForwardHosts = 100
	if groups = slices.AppendSeq(groups, slices.Chunk(named, maxForwardHosts)); len(port.GetForward())+len(groups) > room {
		return false
	}
	for _, host := range a.hosts {
		taken[host] = true
	}
	for _, hosts := range groups {
		f := proto.CloneOf(&pb.Forward{Hosts: hosts, Backends: backends})
		f.Passthrough = port.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_TLS && (a.passthrough || a.port == nil)
		for _, b := range f.GetBackends() {
			if a.passthrough {
				b.Connection = nil
			}
		}
		port.Forward = append(port.Forward, f)
	}
	return true
}
