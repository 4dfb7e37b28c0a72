package discovery

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// storeTimeout bounds one read or write.
	storeTimeout = 10 * time.Second
	// tick is how often a worker checks what no event announces: timers, secrets and released services.
	tick = 500 * time.Millisecond
)

// Region is this node's part of its region. Package region implements it.
type Region interface {
	Leads() (bool, <-chan struct{})
	Leader() string
	Linearize(ctx context.Context) (record.Positions, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Views provides the registry's view. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
	Follow(ctx context.Context, fn func(v *registry.View, c registry.Changes) error) error
}

// Config configures a Runner. All fields except the booleans are required.
type Config struct {
	Region Region
	Views  Views
	// Factories has the factory of each type of source.
	Factories map[string]Factory
	// Secret returns the current value of a secret on behalf of an actor.
	Secret func(ctx context.Context, actor string, ref registry.Ref) (*pb.SecretValue, error)

	Node string
	// OwnerName marks what this region registers in a source, so it must survive a rename. The default
	// is the name of the region in the view.
	OwnerName string
	// Paused suspends all providers while this node leads.
	Paused bool
	// InCluster allows providers to use the service account of this server's pod.
	InCluster bool
	// AllowLinkLocal allows sources at link-local addresses.
	AllowLinkLocal bool
	// IsServer reports whether a server of this region listens on an address.
	IsServer func(netip.AddrPort) bool

	Log   *slog.Logger
	Meter metric.Meter
}

// Runner runs the providers of all discovery resources while this node leads.
type Runner struct {
	cfg     Config
	metrics *metrics
	term    atomic.Pointer[term] // nil while this node does not lead
}

// New returns a Runner without starting it.
func New(cfg Config) (r *Runner, err error) {
	r = &Runner{cfg: cfg}
	r.metrics, err = newMetrics(cfg.Meter, r.term.Load)
	return r, err
}

// Run runs until ctx ends. The region must be ready before, and stop afterwards.
func (r *Runner) Run(ctx context.Context) error {
	leading.While(ctx, r.cfg.Region.Leads, r.lead)
	return nil
}

func (r *Runner) lead(ctx context.Context) {
	memos, err := r.loadMemos(ctx)
	for ; err != nil; memos, err = r.loadMemos(ctx) {
		if !lifecycle.Sleep(ctx, tick) {
			return
		}
		r.cfg.Log.Warn("cannot read the state of discovery providers; retrying", "error", err)
	}
	t := &term{Runner: r, memos: memos, workers: map[registry.Ref]*worker{}, claims: map[registry.ServiceKey]string{}}
	r.term.Store(t)
	defer r.term.Store(nil)
	t.run(ctx)
}

// catchUp waits until the view shows every write that was acknowledged before the call.
func (r *Runner) catchUp(ctx context.Context) error {
	at, err := r.cfg.Region.Linearize(ctx)
	if err != nil {
		return err
	}
	return r.cfg.Views.Wait(ctx, at)
}

// actorOf returns the name under which a provider appears in history and in the audit log.
func actorOf(ref registry.Ref) string { return "discovery " + ref.Name }
