package live

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/trace"
	tracenoop "go.opentelemetry.io/otel/trace/noop"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// Source is the store; package region implements it.
type Source interface {
	// Load calls fn with the live records of some kinds from one consistent snapshot, and returns its position.
	Load(ctx context.Context, fn func(record.Record) error, kinds ...record.Kind) (record.Positions, error)
	// Follow calls fn with the commits after a position, in order and without gaps, until ctx ends (nil), fn fails
	// (its error) or the history is compacted (Compacted).
	Follow(ctx context.Context, from record.Positions, idle time.Duration,
		fn func(commits []record.Commit, at record.Positions) error) error
}

// Config configures a Runner. Source is required.
type Config struct {
	Source Source
	Region string
	Log    *slog.Logger // nil: none
	Meter  metric.Meter // nil: none
	Tracer trace.Tracer // nil: none
	// Traced is called with the span of each sampled commit that changes the view, before that view
	// is published. It may be nil.
	Traced func(at record.Position, span trace.SpanContext)
	// Imports may be nil. Each step of an import is then published on its own.
	Imports Imports
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Meter == nil {
		c.Meter = metricnoop.Meter{}
	}
	if c.Tracer == nil {
		c.Tracer = tracenoop.Tracer{}
	}
	return c
}

// Runner keeps a view up to date.
type Runner struct {
	cfg   Config
	view  atomic.Pointer[registry.View]
	ready chan struct{}

	mu        sync.Mutex
	published bool
	notified  record.Positions // position of the newest view that followers were notified of
	moved     chan struct{}    // closed when the next view is published
	followers map[*follower]struct{}
}

// New creates a Runner without starting it.
func New(cfg Config) *Runner {
	r := &Runner{
		cfg: cfg.withDefaults(), ready: make(chan struct{}), moved: make(chan struct{}), followers: map[*follower]struct{}{},
	}
	r.view.Store(registry.Empty(cfg.Region))
	return r
}

// View returns the newest view. It is empty before Ready.
func (r *Runner) View() *registry.View { return r.view.Load() }

// Ready returns a channel that is closed when the first view is published.
func (r *Runner) Ready() <-chan struct{} { return r.ready }

// Wait waits until the view covers a position. It fails only if ctx ends.
func (r *Runner) Wait(ctx context.Context, at record.Positions) error {
	for {
		if r.covers(at) {
			return nil
		}
		r.mu.Lock()
		moved := r.moved
		r.mu.Unlock()
		if r.covers(at) { // the view may have been published before the channel was read
			return nil
		}
		if !lifecycle.Await(ctx, moved) {
			return ctx.Err()
		}
	}
}

// Notified returns the position of the newest view that followers are notified of. Later views have no changes. A
// follower has processed everything once it was called with a view that covers this position.
func (r *Runner) Notified() record.Positions {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.notified
}

// covers reports whether a view was published that covers a position. Before the first view not even position 0 is
// covered, since the region's records are not loaded.
func (r *Runner) covers(at record.Positions) bool {
	select {
	case <-r.ready:
		return r.view.Load().At().Covers(at)
	default:
		return false
	}
}

// publish makes a view current and notifies the followers of the changes.
func (r *Runner) publish(v *registry.View, c registry.Changes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.view.Store(v)
	close(r.moved)
	r.moved = make(chan struct{})
	if !r.published {
		r.published = true
		close(r.ready)
	}
	if c.IsEmpty() {
		return
	}
	r.notified = v.At()
	for f := range r.followers {
		f.add(c)
	}
}

// follower is one consumer of changes. Its fields are guarded by the Runner's mutex.
type follower struct {
	pending registry.Changes
	wake    chan struct{} // has one token while changes are pending
}

func (f *follower) add(c registry.Changes) {
	f.pending.Merge(c)
	lifecycle.Wake(f.wake)
}

// Follow calls fn with the view and what changed since the last call, until ctx ends (nil) or fn fails (its error).
// The first call reports everything, once there is a view. Changes that happen while fn runs are merged into one
// call, so a slow consumer affects nobody else.
func (r *Runner) Follow(ctx context.Context, fn func(v *registry.View, c registry.Changes) error) error {
	if !lifecycle.Await(ctx, r.ready) {
		return nil
	}
	f := &follower{wake: make(chan struct{}, 1)}
	f.add(registry.Changes{All: true})
	r.mu.Lock()
	r.followers[f] = struct{}{}
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.followers, f)
		r.mu.Unlock()
	}()
	for lifecycle.Await(ctx, f.wake) {
		v, c := r.take(f)
		if c.IsEmpty() {
			continue // the last call included the change, after the wake-up
		}
		if err := fn(v, c); err != nil {
			return err
		}
	}
	return nil
}

// take returns the view and the changes up to it.
func (r *Runner) take(f *follower) (*registry.View, registry.Changes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := f.pending
	f.pending = registry.Changes{}
	return r.view.Load(), c
}
