package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
)

// growthPoll is how often a request that waits for a stream checks whether another pool has left room for a connection.
const growthPoll = 100 * time.Millisecond

// multiplexed is an HTTP/2 connection.
type multiplexed struct {
	*Conn
	direct net.Conn
	client *http2.Backend
	claim  Claim       // of whoever last took it while it was idle
	listed bool        // in pool.vacant
	detach func() bool // from the end of Set.Run
}

func (m *multiplexed) Read(p []byte) (int, error)  { return m.direct.Read(p) }
func (m *multiplexed) Write(p []byte) (int, error) { return m.direct.Write(p) }

func (m *multiplexed) Close() error {
	m.detach()
	defer m.endpoint.cluster.set.multiplexed.Delete(m)
	return m.Conn.Close()
}

// awaitUploads gives backends the time to read the uploads that they have accepted.
func (s *Set) awaitUploads() {
	for m := range s.multiplexed.Range {
		for m.(*multiplexed).client.Held() {
			time.Sleep(growthPoll)
		}
	}
}

// FreeStream returns a stream of an HTTP/2 connection that is already open, or nil. The caller must close it.
func (e *Endpoint) FreeStream(want Claim) *http2.Call {
	p := e.poolFor(want.Client, false)
	if p == nil {
		return nil
	}
	p.mu.Lock()
	stream, full := p.claim(want), !e.cluster.separates() && p.dialing[want] == nil
	p.mu.Unlock()
	if stream == nil && full && !want.Alone {
		return p.share(http2.Sound)
	}
	return stream
}

// Stream is like FreeStream, but connects or waits if necessary. The error is ErrOverflow if too many requests wait.
func (e *Endpoint) Stream(ctx context.Context, want Claim) (*http2.Call, error) {
	c := e.cluster
	if !acquire(&c.pending, c.config.Load().maxPending) {
		return nil, c.overflow()
	}
	defer c.pending.Add(-1)
	for {
		p := e.poolFor(want.Client, true)
		if !p.target.options.http2 && !p.target.mayShare {
			return nil, errProtocolChanged
		}
		p.mu.Lock()
		if p.turn == nil {
			p.turn, p.room = make(chan struct{}, 1), make(chan struct{}, 1)
			p.dialing, p.claimed = map[Claim]*dialing{}, map[Claim][]*multiplexed{}
		}
		p.mu.Unlock()
		stream, err := p.separateStream(ctx, want)
		if stream == nil && err == nil {
			stream, err = p.awaitStream(ctx, want)
		}
		if stream != nil || err != nil {
			return stream, err
		}
	}
}

// share returns a stream of a connection that other clients use, or nil. It spreads the clients evenly.
func (p *pool) share(need http2.Need) *http2.Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	start := rand.IntN(1 << 30)
	for n := range p.multiplexed {
		m := p.multiplexed[(start+n)%len(p.multiplexed)]
		if m.claim.Alone && need != http2.Any {
			continue
		}
		if stream := m.client.Reserve(need); stream != nil {
			p.endpoint.reached()
			return stream
		}
	}
	return nil
}

// streamLimit returns how many streams the newest connection allows, and whether it has yet to learn that. It requires p.mu.
func (p *pool) streamLimit() (streams int, pending bool) {
	if len(p.multiplexed) == 0 {
		return 0, false
	}
	streams, settled := p.multiplexed[len(p.multiplexed)-1].client.Limit()
	return streams, settled != nil
}

// awaitStream lets one request connect while the others wait and share the result. It returns nil without an error
// if the pool was retired meanwhile.
func (p *pool) awaitStream(ctx context.Context, want Claim) (*http2.Call, error) {
	c := p.endpoint.cluster
	began, timeout := time.Now(), c.config.Load().queue.timeout
	p.mu.Lock()
	earlier, retired := p.failure, p.retired.Load()
	p.mu.Unlock()
	if !retired { // a retired pool shares no connections
		select {
		case p.turn <- struct{}{}:
			defer func() { <-p.turn }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for ctx.Err() == nil {
		p.mu.Lock()
		limit, pending := p.streamLimit() // first, or a connection that learns its limit in between would look full
		pending = !retired && (pending || len(p.dialing) > 0)
		p.mu.Unlock()
		if stream := p.share(http2.Sound); stream != nil {
			return stream, nil
		}
		p.mu.Lock()
		failure, replaced := p.failure, p.retired.Load() != retired
		grown := failure == earlier && !replaced && !pending && (p.grow() || p.replace())
		p.mu.Unlock()
		if grown {
			return p.dialHTTP2(ctx, want, limit)
		}
		switch stream := p.share(http2.Any); {
		case stream != nil:
			return stream, nil
		case failure != earlier:
			return nil, *failure
		case replaced:
			return nil, nil
		case timeout > 0 && time.Since(began) >= timeout && !pending:
			return nil, c.overflow()
		}
		select {
		case <-p.room:
		case <-time.After(growthPoll):
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// replace reserves a connection beyond the limit if the backend has closed all others to new requests. It requires p.mu.
func (p *pool) replace() bool {
	if p.open > len(p.multiplexed) || slices.ContainsFunc(p.multiplexed, func(m *multiplexed) bool { return !m.client.Draining() }) {
		return false
	}
	p.endpoint.cluster.connections.Add(1)
	p.open++
	return true
}

func (p *pool) dialHTTP2(ctx context.Context, want Claim, limit int) (*http2.Call, error) {
	conn, err := p.dial(ctx, want.Client, "h2")
	if err != nil {
		if !ended(ctx) {
			p.mu.Lock()
			p.failure = &err
			p.mu.Unlock()
		}
		return nil, err
	}
	m := &multiplexed{Conn: conn, direct: rawio.Direct(conn.Conn)}
	m.detach = context.AfterFunc(p.endpoint.cluster.set.tasks.ctx, conn.abort)
	m.client = http2.NewBackend(m, p.target.options.idleTimeout, limit, m)
	if p.target.mayShare {
		m.client.StandIn()
	}
	p.endpoint.cluster.set.multiplexed.Store(m, nil)
	stream := m.client.Reserve(http2.Any)
	if conn.closed.Load() {
		p.endpoint.cluster.set.multiplexed.Delete(m)
	}
	if stream == nil {
		return nil, errors.New("the endpoint has closed the new HTTP/2 connection")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired.Load() {
		m.client.Drain()
	} else if !conn.closed.Load() {
		p.multiplexed = append(p.multiplexed, m)
		p.assign(m, want)
	}
	return stream, nil
}

// ConnectHTTP1 returns a connection outside the pools to an HTTP/2 endpoint, if its TLS also offers HTTP/1.1.
// The error is otherwise http2.ErrNoTunnels.
func (e *Endpoint) ConnectHTTP1(ctx context.Context, client *message.Conn) (*Conn, error) {
	c, t := e.cluster, *e.pool.Load().target
	if t.transport.tls == nil || t.transport.mutual && t.transport.tunnel == nil {
		return nil, http2.ErrNoTunnels
	}
	if !acquire(&c.connections, c.config.Load().maxConnections) {
		return nil, c.overflow()
	}
	older := *t.transport
	older.tls = older.tls.Clone()
	older.tls.NextProtos, t.transport = []string{"http/1.1"}, &older
	conn, err := e.open(ctx, &t, client)
	if err != nil {
		return nil, http2.ErrNoTunnels
	}
	if conn.Conn.(*tls.Conn).ConnectionState().NegotiatedProtocol == "" {
		conn.abort()
		return nil, http2.ErrNoTunnels
	}
	return conn, nil
}

// ended reports whether ctx has ended. A socket can notice the deadline before ctx does.
func ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}
