package listener

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/upstream"
)

// flow identifies a UDP session. local is set only on a wildcard address, where responses must come from
// the address that the client chose.
type flow struct {
	client netip.AddrPort
	local  netip.Addr
}

// session is the socket through which one client talks to an endpoint.
type session struct {
	*conn
	cluster  string
	endpoint *upstream.Endpoint
	backend  net.Conn
	idle     *idleWatch
}

// datagrams forwards the datagrams of a port.
type datagrams struct {
	port     *port
	socket   *net.UDPConn
	mu       sync.Mutex
	sessions map[flow]*session
}

func (p *port) serveUDP() {
	if !p.socket.await(p.accepting) {
		return
	}
	d := &datagrams{port: p, socket: p.socket.fd.(*net.UDPConn), sessions: map[flow]*session{}}
	context.AfterFunc(p.accepting, func() { _ = d.socket.SetReadDeadline(time.Unix(1, 0)) })
	b, oob := make([]byte, bufferSize), make([]byte, 128)
	for p.accepting.Err() == nil {
		n, oobn, _, client, err := d.socket.ReadMsgUDPAddrPort(b, oob)
		if err != nil {
			lifecycle.Sleep(p.accepting, 5*time.Millisecond)
			continue
		}
		d.deliver(flow{client, destinationOf(oob[:oobn], client.Addr().Is4())}, b[:n])
	}
}

func (d *datagrams) deliver(key flow, b []byte) {
	defer survive(d.port.set.config.Log, func() {})
	l := d.port.current.Load()
	f := l.destination("", key.client.Addr().Unmap())
	if f == nil {
		l.counts.Rejected()
		return
	}
	d.mu.Lock()
	s := d.sessions[key]
	d.mu.Unlock()
	if s == nil || s.ctx.Err() != nil || s.cluster != f.shares.ofFlow(key.client) || !s.endpoint.Usable() {
		s = d.replace(s, key, l, f)
	}
	if s != nil {
		s.idle.touch()
		_, _ = s.backend.Write(b)
	}
}

// replace returns a session in place of previous. Either may be nil.
func (d *datagrams) replace(previous *session, key flow, l *settings, f *forward) *session {
	name := f.shares.ofFlow(key.client)
	cluster := d.port.set.config.Clusters.Get(name)
	if cluster == nil {
		return nil
	}
	endpoint := cluster.Pick(f.choice(key.client.Addr().Unmap()))
	if previous != nil {
		if previous.endpoint == endpoint && previous.ctx.Err() == nil { // there is no better one
			return previous
		}
		previous.close()
	}
	set := d.port.set
	if endpoint == nil || !set.reserve(&set.sessions, l) {
		return nil
	}
	if !set.reserve(&set.connections, l) {
		set.sessions.give()
		return nil
	}
	give := func() {
		set.sessions.give()
		set.connections.give()
	}
	backend, err := endpoint.DialUDP()
	if err != nil {
		give()
		return nil
	}
	s := &session{conn: d.port.track(backend), cluster: name, endpoint: endpoint, backend: backend}
	s.info.Remote = netip.AddrPortFrom(key.client.Addr().Unmap(), key.client.Port())
	s.info.OnClose(give)
	s.idle = watchIdle(f.idle, s.close)
	endpoint.Begin()
	d.mu.Lock()
	d.sessions[key] = s
	d.mu.Unlock()
	go d.respond(key, s)
	return s
}

// respond sends the datagrams of the backend to the client until the session ends.
func (d *datagrams) respond(key flow, s *session) {
	defer s.end()
	defer survive(d.port.set.config.Log, s.close)
	defer func() {
		s.idle.stop()
		s.endpoint.End(false)
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.sessions[key] == s {
			delete(d.sessions, key)
		}
	}()
	if !s.establish() {
		return
	}
	source, oob := newReceiver(rawOf(s.backend)), sourceMessage(key.local)
	defer source.release()
	for {
		b, err := source.next()
		if err != nil {
			return
		}
		s.idle.touch()
		_, _, _ = d.socket.WriteMsgUDPAddrPort(b, oob, key.client)
	}
}

// reportDestinations makes a socket with a wildcard address report where each datagram was sent.
func reportDestinations(c *net.UDPConn, at netip.Addr) error {
	switch at {
	case netip.IPv4Unspecified():
		return ipv4.NewPacketConn(c).SetControlMessage(ipv4.FlagDst, true)
	case netip.IPv6Unspecified():
		return ipv6.NewPacketConn(c).SetControlMessage(ipv6.FlagDst, true)
	}
	return nil
}

func destinationOf(oob []byte, is4 bool) (a netip.Addr) {
	var four ipv4.ControlMessage
	var six ipv6.ControlMessage
	if is4 && four.Parse(oob) == nil {
		a, _ = netip.AddrFromSlice(four.Dst)
	} else if six.Parse(oob) == nil {
		a, _ = netip.AddrFromSlice(six.Dst)
	}
	return a.Unmap()
}

func sourceMessage(a netip.Addr) []byte {
	switch {
	case a.Is4():
		return (&ipv4.ControlMessage{Src: a.AsSlice()}).Marshal()
	case a.Is6():
		return (&ipv6.ControlMessage{Src: a.AsSlice()}).Marshal()
	}
	return nil
}
