package listener

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/failures"
	"supercluster/proxy/internal/upstream"
)

func (f *forward) choice(client netip.Addr) *upstream.Choice {
	const reselect = 3
	choice := &upstream.Choice{Reselect: reselect, Session: true}
	if f.hashSource && client.IsValid() {
		choice.Hash, choice.Hashed = xxhash.Sum64String(client.String()), true
	}
	return choice
}

// forward connects a client to a backend, which first receives the bytes that were already consumed.
func (c *conn) forward(client net.Conn, consumed []byte) {
	if c.caller != nil {
		c.forwardInbound(client, consumed)
	} else if f := c.port.current.Load().destinationOf(c); f != nil {
		c.forwardTo(f, client, consumed)
	}
}

func (c *conn) forwardTo(f *forward, client net.Conn, consumed []byte) {
	entry := &accesslog.Connection{Conn: &c.info, ServerName: c.serverName, Start: c.start}
	defer func() { c.settings.logs.Connection(*entry) }()
	early := &earlyData{client: client, bytes: consumed}
	endpoint, backend := c.connect(f, entry, early)
	if backend == nil {
		if f.unreachable != nil && entry.Failure == "UF,URX" && c.ctx.Err() == nil {
			f.unreachable.Store(true)
		}
		return
	}
	defer endpoint.Leave(true, false)
	defer backend.Close()
	backend.Evicted(c.close)
	far := newSide(backend.Conn)
	far.unsent = early.bytes
	c.join(newSide(client), far, f.idle, entry)
}

// join relays between a client and a backend until both directions have ended.
func (c *conn) join(near, far *side, idleLimit time.Duration, entry *accesslog.Connection) {
	defer context.AfterFunc(c.ctx, far.reset)()
	idle := watchIdle(idleLimit, func() {
		if !near.blocked() && !far.blocked() { // nothing is cut, and pools expect the normal end of an unused connection
			near.resetOnClose(0)
			far.resetOnClose(0)
		}
		c.close()
	})
	defer idle.stop()
	relay := c.relayBoth
	if c.port.handover != nil {
		relay = c.relayUntilHandover
	}
	sent, received := relay(near, far, idle)
	entry.Sent, entry.Received = sent.bytes, received.bytes
	if !sent.whole || !received.whole {
		near.deliver(c.ctx)
		far.deliver(c.ctx)
	}
	near.finish(sent.whole)
	far.finish(received.whole)
}

func (c *conn) relayBoth(near, far *side, idle *idleWatch) (sent, received relayed) {
	var responses sync.WaitGroup
	responses.Go(func() { sent = c.relay(near, far, idle) })
	received = c.relay(far, near, idle)
	responses.Wait()
	return sent, received
}

// connect returns a connection to an endpoint, on which the caller must call Leave, or nil.
func (c *conn) connect(f *forward, entry *accesslog.Connection, early *earlyData) (*upstream.Endpoint, *upstream.Conn) {
	name, choice := f.shares.random(), f.choice(c.info.Remote.Addr())
	choice.Client = &c.info
	if c.settings.source.GetMeshGateway() {
		if name = strings.ToLower(c.serverName); c.port.set.config.Clusters.Get(name) == nil {
			return nil, nil // anyone can send any name, so it is not logged
		}
	}
	pause := retry.Backoff{First: f.backoff, Max: 10 * f.backoff}
	for {
		cluster := c.port.set.config.Clusters.Get(name)
		if cluster == nil {
			entry.Failure = "NC"
			c.report(failures.Connection, name, "", upstream.ErrNoCluster)
			return nil, nil
		}
		entry.Service = cluster.StatName()
		endpoint, err := c.admit(cluster, choice, early)
		if endpoint == nil {
			entry.Failure = admissionFlag(err)
			if err == nil {
				err = cluster.NoEndpoint()
			}
			if entry.Failure != "DC" {
				c.report(failures.Connection, name, "", err)
			}
			return nil, nil
		}
		entry.Attempts++
		entry.Endpoint = endpoint.Address()
		backend, err := endpoint.Dial(c.ctx, &c.info)
		if err == nil {
			endpoint.Responded(http.StatusOK, false)
			return endpoint, backend
		}
		endpoint.Leave(true, true)
		if errors.Is(err, upstream.ErrOverflow) || upstream.Exhausted(err) {
			entry.Failure = "UO"
			c.report(failures.Connection, name, entry.Endpoint, err)
			return nil, nil
		}
		if c.ctx.Err() == nil {
			endpoint.Failed(err)
			what := failures.Attempt
			if entry.Attempts >= f.attempts {
				what = failures.Connection
			}
			c.report(what, name, entry.Endpoint, err)
		}
		if entry.Attempts >= f.attempts || !lifecycle.Sleep(c.ctx, retry.Jitter(pause.Next())) {
			entry.Failure = "UF,URX"
			return nil, nil
		}
		cluster.Stats().Retried()
		choice.Tried = append(choice.Tried, endpoint)
		if entry.Attempts+1 == f.attempts {
			cluster.Scout(c.ctx, choice)
		}
	}
}

func (c *conn) report(what, cluster, backend string, err error) {
	c.port.report(failures.Failure{Message: what, Service: cluster, Backend: backend, Err: err})
}

// report logs a failure to forward.
func (p *port) report(f failures.Failure) {
	f.Listener = p.current.Load().source.GetSettings().GetName()
	p.set.config.Clusters.Failures.Report(f)
}

// admissionFlag returns the response flag for a connection that got no endpoint.
func admissionFlag(err error) string {
	switch {
	case err == nil:
		return "UH"
	case errors.Is(err, upstream.ErrOverflow):
		return "UO"
	}
	return "DC"
}

// idleWatch notices a time without data, and does not touch its timer for each message. Nil never expires.
type idleWatch struct {
	start time.Time
	last  atomic.Int64 // since start
	mu    sync.Mutex
	timer *time.Timer // nil once stopped
}

func watchIdle(limit time.Duration, expired func()) *idleWatch {
	if limit <= 0 {
		return nil
	}
	w := &idleWatch{start: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(limit, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if left := time.Duration(w.last.Load()) + limit - time.Since(w.start); left <= 0 {
			expired()
		} else if w.timer != nil {
			w.timer.Reset(left)
		}
	})
	return w
}

func (w *idleWatch) touch() {
	if w != nil {
		w.last.Store(int64(time.Since(w.start)))
	}
}

func (w *idleWatch) stop() {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.timer.Stop()
		w.timer = nil
	}
}
