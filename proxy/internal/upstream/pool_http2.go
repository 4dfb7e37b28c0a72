package upstream

//lint:file-ignore SA1019 net/http's own HTTP/2 cannot open WebSockets.

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/http2"

	"supercluster/proxy/internal/coalesce"
	"supercluster/proxy/internal/message"
	"supercluster/xds/envoyconf"
)

const (
	maxResponseHeaders = 64 << 10
	// The HTTP/2 client does not announce the end of a stream. So the first request that waits at the limit of
	// connections polls for it, and so does a connection that drains.
	streamPoll = 2 * time.Millisecond
	drainPoll  = 500 * time.Millisecond
)

// multiplexed is an HTTP/2 connection.
type multiplexed struct {
	*Conn
	client *http2.ClientConn
	detach func() bool // from the end of Set.Run
}

func (m *multiplexed) Close() error {
	m.detach()
	return m.Conn.Close()
}

// drain closes the connection after its last stream. Shutdown and SetDoNotReuse would fail reserved streams.
func (m *multiplexed) drain() {
	m.endpoint.cluster.set.tasks.repeat(0, func(context.Context) time.Duration {
		if s := m.client.State(); !s.Closed && s.StreamsActive+s.StreamsReserved+s.StreamsPending > 0 {
			return drainPoll
		}
		_ = m.client.Close()
		return done
	})
}

func newHTTP2(conn net.Conn, idle time.Duration) (*http2.ClientConn, error) {
	// Clients that stop reading fill their streams' windows, and must not use up that of the shared connection.
	t, err := http2.ConfigureTransports(&http.Transport{HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: envoyconf.StreamWindow}})
	if err != nil {
		return nil, err
	}
	t.AllowHTTP, t.DisableCompression, t.IdleConnTimeout, t.MaxHeaderListSize = true, true, idle, maxResponseHeaders
	return t.NewClientConn(conn)
}

// Stream returns an HTTP/2 connection with one stream reserved, on which the caller must call RoundTrip exactly
// once. The error is ErrOverflow if too many requests wait for a connection.
func (e *Endpoint) Stream(ctx context.Context, client *message.Conn) (*http2.ClientConn, error) {
	for {
		p := e.poolFor(client, true)
		if !p.target.options.http2 {
			return nil, errProtocolChanged
		}
		if cc := p.reserve(); cc != nil {
			return cc, nil
		}
		if cc, err := p.awaitStream(ctx, client); cc != nil || err != nil {
			return cc, err
		}
	}
}

func (p *pool) reserve() *http2.ClientConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.multiplexed {
		if m.client.ReserveNewRequest() {
			p.endpoint.reached()
			return m.client
		}
	}
	return nil
}

// awaitStream lets one request connect while the others wait and share the result. It returns nil without an error
// if the pool was retired meanwhile.
func (p *pool) awaitStream(ctx context.Context, client *message.Conn) (*http2.ClientConn, error) {
	c := p.endpoint.cluster
	if !acquire(&c.pending, c.config.Load().maxPending) {
		return nil, c.overflow()
	}
	defer c.pending.Add(-1)
	began, timeout := time.Now(), c.config.Load().queue.timeout
	p.mu.Lock()
	if p.turn == nil {
		p.turn = make(chan struct{}, 1)
	}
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
		if cc := p.reserve(); cc != nil {
			return cc, nil
		}
		p.mu.Lock()
		failure, replaced := p.failure, p.retired.Load() != retired
		grown := failure == earlier && !replaced && p.grow()
		p.mu.Unlock()
		switch {
		case grown:
			return p.dialHTTP2(ctx, client)
		case failure != earlier:
			return nil, *failure
		case replaced:
			return nil, nil
		case timeout > 0 && time.Since(began) >= timeout:
			return nil, c.overflow()
		}
		time.Sleep(streamPoll)
	}
	return nil, ctx.Err()
}

func (p *pool) dialHTTP2(ctx context.Context, client *message.Conn) (*http2.ClientConn, error) {
	conn, err := p.dial(ctx, client)
	if err != nil {
		if !ended(ctx) {
			p.mu.Lock()
			p.failure = &err
			p.mu.Unlock()
		}
		return nil, err
	}
	m := &multiplexed{Conn: conn, detach: context.AfterFunc(p.endpoint.cluster.set.tasks.ctx, conn.abort)}
	merged := coalesce.New(m)
	if m.client, err = newHTTP2(merged, p.target.options.idleTimeout); err != nil || !m.client.ReserveNewRequest() {
		_ = merged.Close()
		return nil, cmp.Or(err, errors.New("the endpoint accepts no HTTP/2 streams"))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired.Load() {
		m.drain()
	} else if !conn.closed.Load() {
		p.multiplexed = append(p.multiplexed, m)
	}
	return m.client, nil
}

// ended reports whether ctx has ended. A socket can notice the deadline before ctx does.
func ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}
