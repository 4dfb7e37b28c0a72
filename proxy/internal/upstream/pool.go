package upstream

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/proxy/internal/message"
)

var errProtocolChanged = errors.New("the cluster uses another HTTP version")

// pool holds the HTTP connections to one endpoint. A retired pool still makes connections for requests in flight,
// but keeps none.
type pool struct {
	endpoint *Endpoint
	target   *target
	parent   *pool       // nil unless it is private
	retired  atomic.Bool // written with mu
	// toSidecar is set if the last connection has negotiated SidecarProtocol.
	toSidecar atomic.Bool

	mu      sync.Mutex
	open    int                     // including those being made
	clients map[*message.Conn]*pool // the private pools

	idle    []*Conn   // oldest first
	waiters list.List // of chan *Conn; nil tells a waiter to try again
	expiry  *time.Timer
	armed   bool // expiry is pending
	login   bool // it has held a reserved connection

	multiplexed []*multiplexed
	claimed     map[Claim][]*multiplexed
	vacant      []*multiplexed // those that have been idle, and may still be; oldest first
	probed      time.Time
	dialing     map[Claim]*dialing
	turn        chan struct{} // held by the one request that adds an HTTP/2 connection for everyone
	room        chan struct{} // tells that request of a free stream
	failure     *error        // of the last attempt to add one that failed
}

// poolFor returns the pool for a client. Without create, it returns nil if there is none yet.
func (e *Endpoint) poolFor(client *message.Conn, create bool) *pool {
	p := e.pool.Load()
	if client == nil || !p.target.options.private && p.target.transport.proxyVersion == 0 {
		return p
	}
	return p.private(client, create)
}

func (p *pool) private(client *message.Conn, create bool) *pool {
	p.mu.Lock()
	if own := p.clients[client]; own != nil || !create {
		p.mu.Unlock()
		return own
	}
	own := &pool{endpoint: p.endpoint, target: p.target, parent: p}
	own.retired.Store(p.retired.Load())
	if p.clients == nil {
		p.clients = map[*message.Conn]*pool{}
	}
	p.clients[client] = own
	p.mu.Unlock()
	client.OnClose(func() {
		p.mu.Lock()
		delete(p.clients, client)
		p.mu.Unlock()
		own.retire()
	})
	return own
}

// Idle returns the most recently used HTTP/1 connection that is neither closed nor readable, or nil. One that is
// reserved for the client comes first.
func (e *Endpoint) Idle(client *message.Conn) *Conn {
	if client != nil && client.LogsIn.Load() {
		if c := e.idleIn(e.pool.Load().private(client, false)); c != nil {
			return c
		}
	}
	return e.idleIn(e.poolFor(client, false))
}

// MayBeStalled reports whether the endpoint has other requests, and has finished none for a moment. When a stalled server
// resumes, it can close its idle connections before it reads them. A request that must not be repeated then needs a new one.
func (e *Endpoint) MayBeStalled(client *message.Conn) bool {
	const moment = 250 * time.Millisecond
	p := e.pool.Load()
	if e.active.Load() <= 1 || client != nil && client.LogsIn.Load() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.idle) > 0 && e.cluster.set.tasks.now()-p.idle[len(p.idle)-1].idleSince >= moment
}

func (e *Endpoint) idleIn(p *pool) *Conn {
	if p == nil {
		return nil
	}
	for {
		p.mu.Lock()
		c := p.pop()
		p.mu.Unlock()
		if c == nil || e.reuse(c) {
			return c
		}
	}
}

// reuse closes a pooled connection unless it can take a request.
func (e *Endpoint) reuse(c *Conn) bool {
	if c.IdleLimit > 0 && e.cluster.set.tasks.now()-c.idleSince >= c.IdleLimit || !c.quiet() {
		c.abort()
		return false
	}
	e.reached()
	return true
}

// Connect returns a new HTTP/1 connection. At the cluster's limit of connections it waits for one, which may be
// reused. The error is ErrOverflow if too many requests are connecting or waiting.
func (e *Endpoint) Connect(ctx context.Context, client *message.Conn) (*Conn, error) {
	if !acquire(&e.cluster.pending, e.cluster.config.Load().maxPending) {
		return nil, e.cluster.overflow()
	}
	defer e.cluster.pending.Add(-1)
	for again := false; ; again = true {
		p := e.poolFor(client, true)
		if p.target.options.http2 {
			return nil, errProtocolChanged
		}
		p.mu.Lock()
		if p.grow() {
			p.mu.Unlock()
			return p.dial(ctx, client, "http/1.1")
		}
		if c, err := p.await(ctx, again); err != nil || c != nil && e.reuse(c) {
			return c, err
		}
	}
}

// grow reserves a connection, and requires p.mu. As in Envoy, an empty pool may exceed the cluster's limit, since
// the other endpoints could starve it. So a request only ever waits for a connection of its own pool. With a queue,
// Admit has already limited the HTTP/1 connections in use, and Endpoint.open closes an idle one.
func (p *pool) grow() bool {
	c := p.endpoint.cluster
	if p.open == 0 || c.config.Load().queue.timeout > 0 && !p.target.options.http2 {
		c.connections.Add(1)
	} else if !acquire(&c.connections, c.config.Load().maxConnections) {
		return false
	}
	p.open++
	return true
}

// dial makes the connection that grow reserved.
func (p *pool) dial(ctx context.Context, client *message.Conn, protocol string) (*Conn, error) {
	c, err := p.endpoint.open(ctx, p.target.offering(protocol), client)
	if err != nil {
		p.forget(nil)
		return nil, err
	}
	c.pool = p
	p.noteProtocol(c)
	return c, nil
}

// await returns a released connection, or nil if the caller should try again. It unlocks p.mu.
func (p *pool) await(ctx context.Context, front bool) (*Conn, error) {
	if c := p.pop(); c != nil {
		p.mu.Unlock()
		return c, nil
	}
	ready := make(chan *Conn, 1)
	place := p.waiters.PushBack(ready)
	if front {
		p.waiters.MoveToFront(place)
	}
	p.mu.Unlock()
	select {
	case c := <-ready:
		return c, nil
	case <-ctx.Done():
	}
	var unused *Conn
	p.mu.Lock()
	if p.waiters.Remove(place); len(ready) > 0 { // the next waiter gets what this one was given
		if unused = <-ready; unused == nil {
			p.wake(nil)
		}
	}
	p.mu.Unlock()
	if unused != nil {
		unused.Release()
	}
	return nil, ctx.Err()
}

// wake gives c to the first waiter, if there is one. It requires p.mu.
func (p *pool) wake(c *Conn) bool {
	first := p.waiters.Front()
	if first != nil {
		p.waiters.Remove(first).(chan *Conn) <- c
	}
	return first != nil
}

// wakeAll requires p.mu.
func (p *pool) wakeAll() {
	for p.waiters.Len() > 0 {
		p.wake(nil)
	}
}

// pop requires p.mu.
func (p *pool) pop() *Conn {
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	c := p.idle[last]
	p.idle[last], p.idle = nil, p.idle[:last]
	return c
}

func (p *pool) put(c *Conn) bool {
	c.idleSince = p.endpoint.cluster.set.tasks.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired.Load() {
		return false
	}
	p.login = p.login || c.reserved
	if !p.wake(c) {
		if p.idle = append(p.idle, c); !p.armed {
			p.arm(p.idleTimeout())
		}
	}
	return true
}

// idleTimeout requires p.mu.
func (p *pool) idleTimeout() time.Duration {
	if p.login {
		return max(p.target.options.idleTimeout, loginIdleTimeout)
	}
	return p.target.options.idleTimeout
}

// arm requires p.mu. The timer is never moved, so a busy pool sets it once per idle timeout.
func (p *pool) arm(d time.Duration) {
	if p.armed = true; p.expiry == nil {
		p.expiry = time.AfterFunc(d, p.expire)
	} else {
		p.expiry.Reset(d)
	}
}

func (p *pool) expire() {
	p.mu.Lock()
	cutoff := p.endpoint.cluster.set.tasks.now() - p.idleTimeout()
	n := 0
	for n < len(p.idle) && p.idle[n].idleSince <= cutoff {
		n++
	}
	expired := slices.Clone(p.idle[:n])
	if p.idle, p.armed = slices.Delete(p.idle, 0, n), false; len(p.idle) > 0 {
		p.arm(p.idle[0].idleSince - cutoff)
	}
	p.mu.Unlock()
	for _, c := range expired {
		_ = c.Close()
	}
}

// forget frees the place of a connection that was closed, or with nil of one that could not be made.
func (p *pool) forget(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
	if at := slices.IndexFunc(p.multiplexed, func(m *multiplexed) bool { return m.Conn == c }); at >= 0 {
		m := p.multiplexed[at]
		p.unclaim(m)
		p.multiplexed = slices.Delete(p.multiplexed, at, at+1)
		p.vacant = slices.DeleteFunc(p.vacant, func(other *multiplexed) bool { return other == m })
	}
	if p.retired.Load() { // a waiter may leave for another pool, and would not wake the next one
		p.wakeAll()
	}
	p.wake(nil)
}

// retire closes each connection as soon as it has no requests.
func (p *pool) retire() {
	p.mu.Lock()
	p.retired.Store(true)
	idle, shared, clients := p.idle, p.multiplexed, p.clients
	p.idle, p.multiplexed, p.vacant, p.clients = nil, nil, nil, nil
	clear(p.claimed)
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.wakeAll()
	p.mu.Unlock()
	for _, c := range idle {
		c.abort()
	}
	for _, m := range shared {
		m.client.Drain()
	}
	for _, own := range clients {
		own.retire()
	}
}
