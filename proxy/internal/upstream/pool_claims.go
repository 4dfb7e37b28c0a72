package upstream

import (
	"context"
	"slices"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
)

const (
	// maxSeparate is the number of connections of a cluster up to which clients do not use an HTTP/2 connection at the
	// same time. Backends close a whole connection for one request that they dislike, or stop reading it.
	maxSeparate = 1024
	// probeInterval is the least time between two probes of all idle connections of a pool.
	probeInterval = time.Second
)

// Claim says whose requests may be on an HTTP/2 connection together with a new one. It is comparable.
type Claim struct {
	// Client is nil for the requests of the proxy itself.
	Client *message.Conn
	// Alone is set for a request that gets a connection to itself, as long as the cluster's limit allows one.
	Alone bool
}

// dialing is a connection that is being made for a claim.
type dialing struct {
	done chan struct{}
	err  error
}

// claim returns a stream of a connection that has the same claim or is idle, or nil. It requires p.mu.
func (p *pool) claim(want Claim) *http2.Call {
	for _, m := range p.claimed[want] {
		if stream := m.client.Reserve(http2.Own); stream != nil {
			p.endpoint.reached()
			return stream
		}
	}
	for n, m := range slices.Backward(p.vacant) {
		stream := m.client.Reserve(http2.Idle)
		if stream == nil && m.client.Vacant() { // it is being probed
			continue
		}
		m.listed, p.vacant = false, slices.Delete(p.vacant, n, n+1)
		if stream != nil {
			p.unclaim(m)
			p.assign(m, want)
			p.endpoint.reached()
			return stream
		}
	}
	return nil
}

// assign requires p.mu.
func (p *pool) assign(m *multiplexed, to Claim) {
	m.claim = to
	if !to.Alone {
		p.claimed[to] = append(p.claimed[to], m)
	}
}

// unclaim requires p.mu.
func (p *pool) unclaim(m *multiplexed) {
	if rest := slices.DeleteFunc(p.claimed[m.claim], func(other *multiplexed) bool { return other == m }); len(rest) > 0 {
		p.claimed[m.claim] = rest
	} else {
		delete(p.claimed, m.claim)
	}
}

// Released implements http2.Pool. What has silenced one connection, such as a firewall that has lost its state, has
// probably silenced the idle ones too.
func (m *multiplexed) Released(idle, unanswered bool) {
	p := m.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if idle && !m.listed && !m.closed.Load() && !p.retired.Load() {
		m.listed, p.vacant = true, append(p.vacant, m)
	}
	if unanswered && time.Since(p.probed) >= probeInterval {
		p.probed = time.Now()
		for _, other := range p.vacant {
			other.client.Probe()
		}
	}
}

// HasRoom implements http2.Pool.
func (m *multiplexed) HasRoom() { m.pool.signalRoom() }

// separates reports whether the cluster has few enough connections to give a client another. The rest of its limit is
// left for when connections are full, or are being replaced.
func (c *Cluster) separates() bool {
	return c.connections.Load() < min(maxSeparate, c.config.Load().maxConnections/2)
}

// separateStream returns a stream for a claim, and connects if necessary. It returns nil without an error if the limits
// allow no further connection.
func (p *pool) separateStream(ctx context.Context, want Claim) (*http2.Call, error) {
	for {
		p.mu.Lock()
		unsettled := p.unsettled(want) // first, or a connection that learns its limit in between would look full
		if stream := p.claim(want); stream != nil || p.retired.Load() {
			p.mu.Unlock()
			return stream, nil
		}
		d := p.dialing[want]
		if d == nil && unsettled == nil {
			return p.dialFor(ctx, want)
		}
		p.mu.Unlock()
		if d != nil {
			unsettled = d.done
		}
		select {
		case <-unsettled:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if d != nil && d.err != nil {
			return nil, d.err
		}
	}
}

// unsettled returns what to wait for if a connection of a claim does not know its limit of streams yet. It requires p.mu.
func (p *pool) unsettled(want Claim) <-chan struct{} {
	for _, m := range p.claimed[want] {
		if _, pending := m.client.Limit(); pending != nil {
			return pending
		}
	}
	return nil
}

// dialFor unlocks p.mu. Different clients connect at the same time.
func (p *pool) dialFor(ctx context.Context, want Claim) (*http2.Call, error) {
	if !p.endpoint.cluster.separates() && !want.Alone || !p.grow() {
		p.mu.Unlock()
		return nil, nil
	}
	d := &dialing{done: make(chan struct{})}
	if !want.Alone {
		p.dialing[want] = d
	}
	limit, _ := p.streamLimit()
	p.mu.Unlock()
	stream, err := p.dialHTTP2(ctx, want, limit)
	if !ended(ctx) {
		d.err = err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.dialing, want)
	close(d.done)
	p.signalRoom()
	return stream, err
}

func (p *pool) signalRoom() {
	lifecycle.Wake(p.room)
}
