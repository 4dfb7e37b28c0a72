package listener

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/httpserver"
	"supercluster/proxy/internal/inbound"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/parking"
	"supercluster/proxy/internal/upstream"
)

var clientKeepalive = net.KeepAliveConfig{Enable: true, Idle: time.Minute, Interval: 10 * time.Second, Count: 6}

// conn is a connection or a UDP session of a client.
type conn struct {
	port       *port
	settings   *settings // when it was accepted
	server     *httpserver.Server
	info       message.Conn
	serverName string
	verifiedBy *serverTLS
	passed     bool         // the service terminates its TLS, although the listener does so for other server names
	to         *destination // nil unless it is a redirected connection of a sidecar's application
	start      time.Time

	caller *inbound.Caller // nil unless it leads to a sidecar's application
	paused atomic.Bool     // its reads are interrupted for a handover

	transport io.Closer
	ctx       context.Context // ends when it is closed; for HTTP, only with the port
	cancel    func()
}

// track registers a connection. The caller must call end.
func (p *port) track(transport io.Closer) *conn {
	c := &conn{port: p, transport: transport, start: time.Now(), ctx: p.alive, cancel: func() {}}
	p.tasks.Add(1)
	p.mu.Lock()
	c.settings, c.server, p.conns[c] = p.current.Load().hold(), p.server, nil
	if c.server == nil || c.settings.mixed || c.settings.destinations != nil || c.settings.inbound != nil {
		c.ctx, c.cancel = context.WithCancel(context.Background())
	}
	if raw, ok := transport.(net.Conn); ok && c.server != nil {
		c.transport = parking.New(rawio.Direct(raw), c.guard)
	}
	p.mu.Unlock()
	if p.alive.Err() != nil { // closeAll may have missed it
		go c.close()
	}
	c.verifiedBy = c.settings.tls
	c.settings.counts.AddConnections(1)
	return c
}

// establish reports whether the connection is admitted after its handshakes, during which the settings may
// have changed. From now on, each change reviews it.
func (c *conn) establish() bool {
	c.port.mu.Lock()
	l := c.port.current.Load()
	c.port.conns[c] = l
	c.port.mu.Unlock()
	next, ok := c.port.set.latest.Load(l.name)
	return l.admits(c) && (!ok || next == l || next.(*settings).admits(c))
}

// close interrupts the connection from any goroutine.
func (c *conn) close() {
	c.cancel()
	_ = c.transport.Close()
}

func (c *conn) end() {
	p := c.port
	defer p.tasks.Done()
	defer survive(p.set.config.Log, c.close)
	c.close()
	p.mu.Lock()
	delete(p.conns, c)
	p.mu.Unlock()
	p.signalRoom()
	c.settings.counts.AddConnections(-1)
	c.settings.release()
	c.info.Closed()
}

func (p *port) accept(raw net.Conn) {
	p.awaitRoom() // the limit may have been lowered during Accept
	defer p.awaitRoom()
	if p.current.Load().inbound.Redirected() {
		p.acceptRedirected(raw)
	} else {
		p.start(raw, netip.AddrPort{})
	}
}

// start serves a connection. original is its original destination, if it was redirected.
func (p *port) start(raw net.Conn, original netip.AddrPort) {
	if !p.set.reserve(&p.set.connections, p.current.Load()) {
		_ = raw.Close()
		return
	}
	p.accepted.Add(1)
	c := p.track(raw)
	c.info.Local, c.info.Redirected = original, original.IsValid()
	c.info.OnClose(p.set.connections.give)
	go func() {
		stream, consumed := c.prepare(raw)
		switch {
		case stream == nil:
			c.settings.counts.Rejected()
			c.end()
		case c.info.TLS != nil || consumed != nil:
			go c.serve(stream, consumed) // leaves the large stack of the handshake behind
		default:
			c.serve(stream, nil)
		}
	}()
}

// prepare performs the handshakes. It returns nil if the client is not admitted.
func (c *conn) prepare(raw net.Conn) (net.Conn, []byte) {
	defer survive(c.port.set.config.Log, c.close)
	l := c.settings
	c.info.Peer, c.info.Local = addressOf(raw.RemoteAddr()), cmp.Or(c.info.Local, addressOf(raw.LocalAddr()))
	c.info.Remote = c.info.Peer
	if tcp, ok := raw.(*net.TCPConn); ok && (l.inbound != nil || l.source.GetMeshGateway()) {
		c.info.OnClose(upstream.WatchPeer(tcp, c.close))
	} else if ok {
		_ = tcp.SetKeepAliveConfig(clientKeepalive)
	}
	_ = raw.SetDeadline(c.start.Add(c.port.set.handshake))
	if !l.peers.contains(c.info.Peer.Addr()) || l.proxied && readProxyHeader(raw, &c.info) != nil || !l.clients.contains(c.info.Remote.Addr()) {
		return nil, nil
	}
	if l.destinations != nil && !c.findDestination(raw) {
		return nil, nil
	}
	if l.inbound != nil {
		return c.prepareInbound(raw)
	}
	stream := c.transport.(net.Conn)
	var consumed []byte
	var err error
	if l.protocol == protocolPassthrough || l.mixed {
		c.serverName, consumed, err = readHello(raw)
	}
	c.passed = c.passesThrough()
	if c.passed {
		stream = raw
	} else if err == nil && l.tls != nil {
		stream, err = c.terminateTLS(stream, consumed)
		consumed = nil
	}
	if err != nil || raw.SetDeadline(time.Time{}) != nil || !c.establish() {
		return nil, nil
	}
	return stream, consumed
}

// passesThrough reports whether the service terminates the TLS of a connection to a `tls` or `https` listener, or whether a
// redirected connection is not parsed as HTTP.
func (c *conn) passesThrough() bool {
	if c.to != nil {
		return c.to.forward != nil
	}
	if !c.settings.mixed {
		return false
	}
	f := c.settings.entry(c.serverName)
	return f != nil && f.passthrough
}

// terminateTLS performs the handshake. consumed is what was already read of it.
func (c *conn) terminateTLS(raw net.Conn, consumed []byte) (net.Conn, error) {
	transport := rawio.Direct(raw)
	if len(consumed) > 0 {
		transport = &replayed{rawio.Replayed{Conn: transport, Pending: consumed}}
	}
	secure := tls.Server(transport, c.settings.tls.stream)
	err := secure.HandshakeContext(context.WithValue(context.Background(), connKey{}, c))
	state := secure.ConnectionState()
	c.settings.tls.dropInvalid(&state)
	c.info.TLS, c.serverName = &state, state.ServerName
	return secure, err
}

func (c *conn) serve(stream net.Conn, consumed []byte) {
	if c.server != nil && !c.passed {
		c.guard(func() { c.server.ServeConn(stream, &c.info, c.end) })
		return
	}
	defer c.end()
	c.guard(func() { c.forward(stream, consumed) })
}

// guard keeps a panic from affecting other connections.
func (c *conn) guard(work func()) {
	defer survive(c.port.set.config.Log, c.close)
	work()
}
