package streams

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const (
	// tick is how often the guard looks for a change. It also limits how often all streams are
	// checked, however many changes there are.
	tick = 100 * time.Millisecond
	// authenticateTimeout bounds the wait for anything that authentication has to fetch, such as the
	// keys of an issuer. All streams of one sweep share it.
	authenticateTimeout = 500 * time.Millisecond
)

// Config configures a Guard. Policy, Principal and Meter are required.
type Config struct {
	// Policy returns the current policy of this node.
	Policy func() *rbac.Policy
	// Principal authenticates the caller of a stream, given the stream's context.
	Principal func(context.Context) (access.Principal, error)
	Meter     metric.Meter
	// Group returns the current policy of this node's replica of the group, or nil.
	Group func() *rbac.Policy
	// Valid reports whether a token with a grant is still valid. It is required with Group.
	Valid func(accessor string) (bool, error)
}

// Guard watches the open streams of a node.
type Guard struct {
	cfg   Config
	ended metric.Int64Counter

	observeMu sync.Mutex
	observed  atomic.Pointer[observation]

	mu   sync.Mutex
	open map[*Stream]struct{}
	// nextExpiry is at most the earliest expiry of an open stream, in nanoseconds since 1970.
	nextExpiry int64
}

// Version identifies the changes of the policy that can withdraw access.
type Version struct {
	// settings counts the changes of access settings, such as issuers.
	settings uint64
	// rules also counts the changes of roles, bindings and tenants.
	rules uint64
	// all also counts the removals of tokens.
	all uint64
}

type observation struct {
	// group may be nil.
	policy, group *rbac.Policy
	version       Version
}

// reason is why a stream was ended, as the metric reports it.
type reason string

const (
	revoked         reason = "revoked"
	expired         reason = "expired"
	unauthenticated reason = "unauthenticated"
	denied          reason = "denied"
)

// New creates a Guard without starting it.
func New(cfg Config) (*Guard, error) {
	ended, err := cfg.Meter.Int64Counter("supercluster.api.revoked_streams",
		metric.WithDescription("Open streams that were ended because the caller lost access, by reason."))
	if err != nil {
		return nil, err
	}
	if cfg.Group == nil {
		cfg.Group = func() *rbac.Policy { return nil }
	}
	g := &Guard{cfg: cfg, ended: ended, open: map[*Stream]struct{}{}, nextExpiry: math.MaxInt64}
	g.observed.Store(&observation{})
	for _, why := range []reason{revoked, expired, unauthenticated, denied} {
		g.count(context.Background(), why, 0)
	}
	return g, nil
}

func (g *Guard) count(ctx context.Context, why reason, n int64) {
	g.ended.Add(ctx, n, metric.WithAttributes(attribute.String("reason", string(why))))
}

// Version returns the current version. Read it before authenticating the caller of a new stream.
func (g *Guard) Version() Version { return g.observe().version }

// observe returns the current policy and its version.
func (g *Guard) observe() *observation {
	if last := g.observed.Load(); last.policy == g.cfg.Policy() && last.group == g.cfg.Group() {
		return last
	}
	g.observeMu.Lock()
	defer g.observeMu.Unlock()
	last := g.observed.Load()
	next := &observation{g.cfg.Policy(), g.cfg.Group(), last.version}
	next.version.count(last.policy, next.policy)
	next.version.count(last.group, next.group)
	g.observed.Store(next)
	return next
}

// count adds the changes between two policies, which may be nil.
func (v *Version) count(before, after *rbac.Policy) {
	switch {
	case before == after:
	case before == nil || after == nil || !sameSettings(after, before):
		v.settings++
		fallthrough
	case !after.SameRules(before):
		v.rules++
		v.all++
	case !after.KeepsTokens(before):
		v.all++
	}
}

func sameSettings(a, b *rbac.Policy) bool {
	return a.SameSettings(b) || slices.EqualFunc(slices.Collect(a.Settings("")), slices.Collect(b.Settings("")), func(x, y rbac.Setting) bool {
		return x.Name == y.Name && x.Revision == y.Revision
	})
}

// Run checks the open streams after each change and each expiry, until ctx ends.
func (g *Guard) Run(ctx context.Context) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var swept Version
	for lifecycle.Await(ctx, ticker.C) {
		version := g.Version()
		if !g.sweep(version != swept) {
			version = Version{} // repeat the sweep
		}
		swept = version
	}
	return nil
}

// sweep checks all streams if the policy changed or a credential expired. It reports false if it
// skipped a stream that another goroutine was checking.
func (g *Guard) sweep(changed bool) (complete bool) {
	now := time.Now()
	complete = true
	for _, s := range g.due(changed, now.UnixNano()) {
		if !s.mu.TryLock() {
			complete = false
			continue
		}
		s.check(now.Add(authenticateTimeout))
		s.mu.Unlock()
	}
	return complete
}

// due returns the streams to check.
func (g *Guard) due(changed bool, now int64) (streams []*Stream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !changed && now < g.nextExpiry {
		return nil
	}
	g.nextExpiry = math.MaxInt64
	for s := range g.open {
		expires := s.credential.Expires
		if expires != 0 {
			g.nextExpiry = min(g.nextExpiry, expires)
		}
		if changed || expires != 0 && expires <= now {
			streams = append(streams, s)
		}
	}
	return streams
}

func (g *Guard) add(s *Stream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open[s] = struct{}{}
	if s.credential.Expires != 0 {
		g.nextExpiry = min(g.nextExpiry, s.credential.Expires)
	}
}

func (g *Guard) remove(s *Stream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.open, s)
}
