package listener

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/proxy/internal/httpserver"
)

const (
	// udpDrain is how long responses are still delivered after a UDP listener has stopped reading.
	udpDrain = time.Second
	// quicHandover is how long QUIC connections may last after a takeover. The new process waits for
	// them, since two readers of one socket would receive each other's packets.
	quicHandover = 2 * time.Second
)

// port serves one socket.
type port struct {
	set      *Set
	at       binding // as configured
	socket   *socket
	current  atomic.Pointer[settings] // written with both mu and set.mu
	expiry   *time.Timer              // guarded by set.mu
	accepted atomic.Uint64

	accepting, alive     context.Context
	stopAccepting, abort func()
	tasks                sync.WaitGroup // the loop that accepts, and each connection
	closeTransport       func() error   // set by that loop for QUIC
	done                 chan struct{}
	acceptEnded          chan struct{} // closed when the loop that accepts TCP connections has returned
	sealed               bool          // it takes no more redirected connections; guarded by set.mu
	room                 chan struct{} // see awaitRoom

	// handover is nil except in a mesh gateway. When it ends, next leads to the process that has taken over.
	handover      context.Context
	startHandover func()
	next          *net.UnixConn
	passing       sync.Mutex // for writes to next

	mu     sync.Mutex
	server *httpserver.Server  // nil unless the protocol is HTTP
	conns  map[*conn]*settings // with the settings that last admitted each; nil during its handshakes
}

func startPort(s *Set, at binding, k *socket, l *settings) *port {
	p := &port{set: s, at: at, socket: k, conns: map[*conn]*settings{}, done: make(chan struct{}), room: make(chan struct{}, 1)}
	p.alive, p.abort = context.WithCancel(context.Background())
	p.accepting, p.stopAccepting = context.WithCancel(p.alive)
	context.AfterFunc(p.alive, p.closeAll)
	p.configure(l)
	if l.source.GetMeshGateway() {
		p.handover, p.startHandover = context.WithCancel(context.Background())
		k.gateway.Store(p)
	}
	switch {
	case at.network != "udp":
		p.acceptEnded = make(chan struct{})
		p.tasks.Go(func() {
			defer close(p.acceptEnded)
			acceptAll(p.accepting, k, s.config.Log, p.accept)
		})
	case l.protocol == protocolUDP:
		if err := reportDestinations(k.fd.(*net.UDPConn), at.ip.Addr()); err != nil {
			s.config.Log.Warn("UDP responses may come from another local address", "listener", l.name, "error", err)
		}
		p.tasks.Go(p.serveUDP)
	default:
		p.tasks.Go(p.serveQUIC)
	}
	return p
}

// suits reports whether the port can serve a listener. It cannot switch between UDP and QUIC.
func (p *port) suits(l *settings) bool {
	return p.at.network != "udp" || p.current.Load().protocol == l.protocol
}

func (p *port) cancelExpiry() {
	if p.expiry != nil {
		p.expiry.Stop()
		p.expiry = nil
	}
}

func (p *port) configure(l *settings) {
	previous := p.current.Load()
	if previous == l {
		return
	}
	p.mu.Lock()
	p.current.Store(l.hold())
	if p.server != nil && previous.protocol != l.protocol {
		p.server.Drain()
		p.server = nil
	}
	if p.server == nil && l.http() {
		p.server = httpserver.New(p.set.config.Log)
		p.server.Configure(l.handler, l.idle)
	}
	p.mu.Unlock()
	if p.server != nil {
		p.review(p.set.listeners) // first, so that the new routes see no client that they do not admit
		p.server.Configure(l.handler, l.idle)
	}
	if previous != nil {
		previous.release()
	}
	p.signalRoom()
}

// review closes the connections that are no longer admitted. Those whose requests reach the port's current
// listener answer to it. The others answer to the listener that accepted them, wherever it is now.
func (p *port) review(listeners map[string]*settings) {
	changed := map[*conn]*settings{}
	p.mu.Lock()
	for c, last := range p.conns {
		if last == nil {
			continue
		}
		l := listeners[last.name]
		if l == nil || c.server != nil && c.server == p.server && p.accepting.Err() == nil {
			l = p.current.Load()
		}
		if l != last {
			changed[c], p.conns[c] = l, l
		}
	}
	p.mu.Unlock()
	for c, l := range changed {
		if !l.admits(c) {
			c.close()
		}
	}
}

// closeAll interrupts the connections of an aborted port. Closing one with QUIC waits until it has ended.
func (p *port) closeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		go c.close()
	}
}

// drain stops accepting, and asks HTTP clients to leave.
func (p *port) drain(removed bool) {
	p.stopAccepting()
	if p.at.network != "udp" {
		p.socket.release(removed)
	}
	if p.server != nil {
		p.server.Drain()
	}
}

// finish waits for the connections of a draining port, and releases it.
func (p *port) finish(removed bool) {
	abortAfter := func(d time.Duration) {
		timer := time.AfterFunc(d, p.abort)
		context.AfterFunc(p.alive, func() { timer.Stop() })
	}
	if p.current.Load().inbound != nil {
		p.seal()
		if removed {
			abortAfter(inboundDrain)
		}
	} else if removed {
		abortAfter(removalDrain)
	}
	if p.current.Load().protocol == protocolUDP {
		abortAfter(udpDrain)
	} else if p.at.network == "udp" {
		defer context.AfterFunc(p.set.sockets.replaced, func() { abortAfter(quicHandover) })()
	}
	p.tasks.Wait()
	p.abort()
	if p.closeTransport != nil {
		_ = p.closeTransport()
	}
	p.socket.release(removed)
	p.current.Load().release()
	close(p.done)
}
