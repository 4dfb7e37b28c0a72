package webhook

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

const (
	// syncEvery is how often the leader looks for webhooks that were written or deleted.
	syncEvery = 100 * time.Millisecond
	// saveEvery is the shortest interval between two saves of positions. A new leader repeats the
	// events of about this long.
	saveEvery = time.Second
	// storeTimeout bounds a read or write of positions, and flushTimeout the last write of a node
	// that stops.
	storeTimeout = 5 * time.Second
	flushTimeout = 2 * time.Second
)

// Region is this node's part of its region. Package region implements it.
type Region interface {
	Leads() (bool, <-chan struct{})
	Leader() string
	HistoryID() string
	Freshness() record.Freshness
	Linearize(ctx context.Context) (record.Positions, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
	Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Views provides the registry's view. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Config configures a Runner. All fields except Secrets are required.
type Config struct {
	Region Region
	Views  Views
	// Oldest returns the oldest data revision that has not been compacted.
	Oldest  func() uint64
	Secrets *envelope.Key

	Node, Version string
	// Paused suspends all webhooks while this node leads.
	Paused bool
	// AllowLinkLocal allows receivers at link-local addresses.
	AllowLinkLocal bool
	// IsServer reports whether a server of this region listens on an address.
	IsServer func(netip.AddrPort) bool

	Log   *slog.Logger
	Meter metric.Meter
}

// Runner delivers the events of all webhooks while this node leads.
type Runner struct {
	cfg     Config
	metrics *metrics
	tests   testSlots
	term    atomic.Pointer[term] // nil while this node does not deliver
}

// New returns a Runner without starting it.
func New(cfg Config) (r *Runner, err error) {
	r = &Runner{cfg: cfg}
	r.metrics, err = newMetrics(cfg.Meter, func() *term { return r.term.Load() })
	return r, err
}

// Run runs until ctx ends, and then stores the positions. The region must be ready before, and stop
// afterwards.
func (r *Runner) Run(ctx context.Context) error {
	leading.While(ctx, r.cfg.Region.Leads, func(term context.Context) { r.lead(term, ctx) })
	return nil
}

// lead delivers events until ctx ends. process is the context of Run.
func (r *Runner) lead(ctx, process context.Context) {
	t, err := r.beginTerm(ctx)
	for ; err != nil; t, err = r.beginTerm(ctx) {
		if !lifecycle.Sleep(ctx, saveEvery) {
			return
		}
		r.cfg.Log.Warn("cannot read the positions of webhooks; retrying", "error", err)
	}
	r.term.Store(t)
	defer r.term.Store(nil)
	for due := time.Now(); ctx.Err() == nil; lifecycle.Sleep(ctx, syncEvery) {
		if t.sync(); time.Now().After(due) {
			t.save(ctx, false)
			due = time.Now().Add(saveEvery)
		}
	}
	t.end()
	if process.Err() != nil { // after a lost election, the next leader may have saved later positions
		flushing, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
		defer cancel()
		t.save(flushing, true)
	}
}

// catchUp waits until the view shows every write that was acknowledged before the call.
func (r *Runner) catchUp(ctx context.Context) error {
	at, err := r.cfg.Region.Linearize(ctx)
	if err != nil {
		return err
	}
	return r.cfg.Views.Wait(ctx, at)
}

// head returns the newest data revision of this node.
func (r *Runner) head() uint64 { return r.cfg.Region.Freshness().Positions.Data }
