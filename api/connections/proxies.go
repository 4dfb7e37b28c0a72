package connections

import (
	"context"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"supercluster/internal/base/fault"
)

const (
	// lastWords is how long a connection stays open so that its client can read why its call has ended.
	lastWords = 100 * time.Millisecond
	// rejectedLifetime is how long a proxy may retry on one connection. A new one costs a TLS handshake, but lets a load
	// balancer choose another server.
	rejectedLifetime = 5 * time.Second
	// idleAfter is how long a connection counts as in use after a call other than an xDS stream. The requests of a connected
	// proxy depend on such calls if it has global limits, so a new proxy must not take its connection between two of them.
	idleAfter = time.Minute
	// idleSample bounds the connections that are examined to find an idle one.
	idleSample = 64
)

// Table has the connections of a gRPC listener. It is safe for concurrent use.
type Table struct {
	most       int
	log        *slog.Logger
	open       atomic.Int64
	rejected   atomic.Uint64
	byAddress  sync.Map // net.Addr of the client to *conn
	handshakes handshakes
	ready      func() bool // nil: always

	mu      sync.Mutex
	proxies map[*conn]struct{}
	warned  time.Time
}

// NewTable returns a table for most connections.
func NewTable(most int, log *slog.Logger) *Table {
	return &Table{most: most, log: log, proxies: map[*conn]struct{}{}, handshakes: handshakes{free: max(1, runtime.GOMAXPROCS(0)/2)}}
}

// Listener returns a listener whose connections are in the table.
func (t *Table) Listener(l net.Listener) net.Listener {
	return &limitListener{Listener: l, most: int64(t.most), open: &t.open, table: t, log: t.log}
}

// Rejected returns how many calls were rejected because proxies had all the connections that they may use.
func (t *Table) Rejected() uint64 { return t.rejected.Load() }

// of returns the connection of a call; nil if it did not arrive on the listener.
func (t *Table) of(ctx context.Context) *conn {
	p, ok := peer.FromContext(ctx)
	if !ok || p.Addr == nil {
		return nil
	}
	found, _ := t.byAddress.Load(p.Addr)
	c, _ := found.(*conn)
	return c
}

// Call is a running call of a proxy.
type Call struct {
	conn      *conn
	discovery bool
}

// BeginProxyCall counts the connection of a call as that of a proxy. If proxies have all the connections that they may use,
// it closes an idle one, or else rejects the call and closes its connection. discovery is set for an xDS stream.
func (t *Table) BeginProxyCall(ctx context.Context, discovery bool) (Call, error) {
	c := t.of(ctx)
	if c == nil {
		return Call{}, nil
	}
	if c.refusing.Load() {
		return Call{}, fault.New(fault.Unavailable, "this connection is closing").WithHint("connect again")
	}
	call := Call{c, discovery}
	call.count(1)
	if c.proxy.Load() || t.addProxy(c, true) {
		return call, nil
	}
	call.End()
	t.rejected.Add(1)
	return Call{}, t.reject(c)
}

// AdmitSpareCall is BeginProxyCall for a stream that a proxy can move to one of its other connections. It closes no
// other connection, and does not keep its own from being closed.
func (t *Table) AdmitSpareCall(ctx context.Context) error {
	if c := t.of(ctx); c != nil && !c.proxy.Load() && !t.addProxy(c, false) {
		return t.reject(c)
	}
	return nil
}

func (t *Table) reject(c *conn) error {
	c.dismiss()
	return fault.New(fault.Busy, "this server has reached its limit of %d connections from proxies", ForProxies(t.most)).
		WithHint("connect to another server")
}

// End must be called when the call has ended.
func (c Call) End() {
	if c.conn != nil && !c.discovery {
		c.conn.usedUntil.Store(time.Now().Add(idleAfter).UnixNano())
	}
	c.count(-1)
}

func (c Call) count(n int32) {
	if c.conn == nil {
		return
	}
	if c.conn.calls.Add(n); c.discovery {
		c.conn.streams.Add(n)
	}
}

func (t *Table) addProxy(c *conn, evict bool) bool {
	t.mu.Lock()
	var idle *conn
	if _, has := t.proxies[c]; !has && len(t.proxies) >= ForProxies(t.most) {
		if !evict {
			t.mu.Unlock()
			return false
		}
		if idle = t.takeIdle(); idle == nil {
			warn := time.Since(t.warned) > time.Minute
			if warn {
				t.warned = time.Now()
			}
			t.mu.Unlock()
			if warn {
				t.log.Warn("rejecting proxies: their connection limit is reached; raise the open-file limit or add nodes", "limit", ForProxies(t.most))
			}
			return false
		}
	}
	if !c.closed.Load() {
		t.proxies[c] = struct{}{}
	}
	c.proxy.Store(true)
	t.mu.Unlock()
	if idle != nil {
		_ = idle.Close()
	}
	return true
}

// takeIdle removes the connection of a proxy that is not in use, and returns it; nil if it finds none. An Envoy keeps
// its connections to all servers that it has tried. The caller holds mu.
func (t *Table) takeIdle() *conn {
	left, now := idleSample, time.Now().UnixNano()
	for c := range t.proxies {
		if c.calls.Load() == 0 && c.usedUntil.Load() <= now {
			delete(t.proxies, c)
			return c
		}
		if left--; left == 0 {
			break
		}
	}
	return nil
}

// makeRoom closes a connection that a full listener can do without, and reports whether it found one.
func (t *Table) makeRoom() bool {
	if t.handshakes.dropOldest() {
		return true
	}
	t.mu.Lock()
	idle := t.takeIdle()
	t.mu.Unlock()
	if idle != nil {
		_ = idle.Close()
	}
	return idle != nil
}

func (t *Table) forget(c *conn) {
	t.byAddress.CompareAndDelete(c.RemoteAddr(), c)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.proxies, c)
}

// Moved is called by an xDS stream that ends so that its client goes to another server. It closes the connection, unless that
// has other xDS streams.
func (t *Table) Moved(ctx context.Context) {
	if c := t.of(ctx); c != nil && c.streams.Load() <= 1 {
		c.dismiss()
	}
}

// TurnedAway is called by an xDS stream that is rejected for lack of room. It closes the connection after some seconds, unless
// that has an xDS stream by then.
func (t *Table) TurnedAway(ctx context.Context) {
	if c := t.of(ctx); c != nil && !c.closing.Swap(true) {
		time.AfterFunc(rejectedLifetime, func() {
			if c.closing.Store(false); c.streams.Load() == 0 {
				c.dismiss()
			}
		})
	}
}

func (c *conn) dismiss() {
	if !c.refusing.Swap(true) {
		time.AfterFunc(lastWords, func() { _ = c.Close() })
	}
}
