package listener

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// destination is where the redirected connections to some addresses go. With neither http nor forward, they are closed.
type destination struct {
	name    string
	http    bool
	forward *forward
}

// destinations decides by the original destination of a connection. It is immutable.
type destinations struct {
	source              *pb.BuiltinDestinations
	byAddress           map[netip.AddrPort]*destination
	byName              map[string]*destination
	unreachable, passed clients
	pass                *destination
}

// sharedDestinations has the latest table for all versions of a listener. A table is large and changes often, so a
// connection must not keep the one that accepted it.
type sharedDestinations struct{ atomic.Pointer[destinations] }

// outbound reports whether the listener accepts the calls of a sidecar's application.
func (s *settings) outbound() bool { return s.source.GetOutbound() != nil }

func (s *settings) parseDestinations(m *pb.BuiltinDestinations) error {
	d := &destinations{source: m, byAddress: map[netip.AddrPort]*destination{}, byName: map[string]*destination{}, pass: &destination{}}
	var err error
	d.pass.forward, err = s.parseForward(m.GetPass())
	unreachable := &pb.BuiltinClients{Restricted: true, Allowed: m.GetUnreachable()}
	err = errors.Join(err, d.passed.parse(m.GetPassed()), d.unreachable.parse(unreachable))
	for _, known := range m.GetKnown() {
		err = errors.Join(err, d.add(s, known))
	}
	if m.GetIpv6() && len(s.bindings) > 0 {
		s.bindings = append(s.bindings, binding{network: "tcp", ip: netip.AddrPortFrom(netip.IPv6Loopback(), s.bindings[0].ip.Port())})
	}
	s.destinations = &sharedDestinations{}
	s.destinations.Store(d)
	s.source = withDestinations(s.source, nil)
	return err
}

func (d *destinations) add(s *settings, m *pb.BuiltinDestination) (err error) {
	to := &destination{name: m.GetName(), http: m.GetHttp()}
	if m.GetForward() != nil && !to.http {
		to.forward, err = s.parseForward(m.GetForward())
	}
	if to.name != "" {
		d.byName[to.name] = to
	}
	for _, text := range m.GetAddresses() {
		at, invalid := netip.ParseAddrPort(text)
		if invalid != nil {
			return fault.Field("addresses", "%q is not an IP address and port", text)
		}
		d.byAddress[at] = to
	}
	return err
}

// withDestinations returns a copy of a listener with another table, which may be nil.
func withDestinations(l *pb.BuiltinListener, m *pb.BuiltinDestinations) *pb.BuiltinListener {
	shallow := &pb.BuiltinListener{}
	l.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		shallow.ProtoReflect().Set(field, value)
		return true
	})
	shallow.Outbound = &pb.BuiltinOutbound{Destinations: m}
	return shallow
}

// whole returns the message of the listener with its table.
func (s *settings) whole() *pb.BuiltinListener {
	if s.destinations == nil {
		return s.source
	}
	return withDestinations(s.source, s.destinations.Load().source)
}

// shareDestinations gives the table to the earlier versions of the listener too. old may be nil.
func (s *settings) shareDestinations(old *settings) {
	if s.destinations != nil && old != nil && old.destinations != nil {
		old.destinations.Store(s.destinations.Load())
		s.destinations = old.destinations
	}
}

// find returns nil for an address that is closed by default.
func (d *destinations) find(at netip.AddrPort) *destination {
	if to := d.byAddress[at]; to != nil {
		return to
	}
	if to := d.byAddress[netip.AddrPortFrom(at.Addr(), 0)]; to != nil {
		return to
	}
	if d.unreachable.contains(at.Addr()) || !d.passed.contains(at.Addr()) {
		return nil
	}
	return d.pass
}

// findDestination reports whether a connection has an original destination that is not closed.
func (c *conn) findDestination(raw net.Conn) bool {
	at, err := originalDestination(raw)
	if err != nil {
		return false
	}
	c.info.Local, c.info.Redirected = at, true
	c.to = c.settings.destinations.Load().find(at)
	return c.to != nil && (c.to.http || c.to.forward != nil)
}

// admits reports whether a connection may stay open. Requests find their host anew, and one that passes through is not
// cut when its address becomes that of an HTTP service.
func (d *destinations) admits(c *conn) bool {
	if c.to == nil || c.to.http {
		return c.to != nil
	}
	to := d.byName[c.to.name]
	if to == nil {
		to = d.find(c.info.Local)
	}
	return to != nil && (to.http && c.to.name == "" || to.forward != nil && to.forward.clients.contains(c.info.Remote.Addr()))
}

// Leave closes all ports but those on which a sidecar accepts the calls of its application, and drains their connections.
func (s *Set) Leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving = true
	for _, p := range s.ports {
		if !p.current.Load().outbound() {
			s.retire(p, false)
		}
	}
}

// Drain closes all ports, and waits until their connections or ctx have ended. Changes of the listeners still apply to those
// connections, which they do not during Shutdown.
func (s *Set) Drain(ctx context.Context) {
	s.mu.Lock()
	s.left = true
	for _, p := range s.ports {
		s.retire(p, false)
	}
	ports := s.allPorts()
	s.mu.Unlock()
	for _, p := range ports {
		lifecycle.Await(ctx, p.done)
	}
}

// Activity is the work of the ports at one time.
type Activity struct {
	// Sessions are the open connections that do not carry HTTP, and Draining the others at closed ports.
	Sessions, Draining int
	// Accepted counts the connections of the open ports since these were opened.
	Accepted uint64
}

// Activity returns the current work. It takes time for each connection.
func (s *Set) Activity() (a Activity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.allPorts() {
		a.Accepted += p.accepted.Load()
		p.mu.Lock()
		for c, admitted := range p.conns {
			if admitted != nil && (c.server == nil || c.passed) {
				a.Sessions++
			} else if s.draining[p] {
				a.Draining++
			}
		}
		p.mu.Unlock()
	}
	return a
}
