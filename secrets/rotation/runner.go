package rotation

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/store"
)

// Actor is the author of scheduled rotations, and the reader of the secrets that rotation uses.
const Actor = "secret-rotation"

// Region is this node's part of its region. Package region implements it.
type Region interface {
	Leads() (bool, <-chan struct{})
	Leader() string
	Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Store reads and writes secrets. Package secrets/store implements it.
type Store interface {
	CatchUp(ctx context.Context) error
	Read(ctx context.Context, v *registry.View, ref registry.Ref, number uint64) (*pb.SecretValue, *pb.SecretVersion, error)
	Update(ctx context.Context, c store.Change) (*pb.Secret, record.Result, error)
}

// Event is an action for the audit log.
type Event struct {
	Secret registry.Ref
	// Method names the action.
	Method string
	Verb   access.Verb
	Reason string
	// Started is set if the action has yet to happen. Otherwise Err is its result.
	Started  bool
	Err      error
	Revision uint64
}

// Config configures a Runner. All fields are required.
type Config struct {
	Region Region
	View   func() *registry.View
	Store  Store
	// Copies is nil if secrets are not replicated.
	Copies Copies
	// Audit returns when an event is on disk.
	Audit func(context.Context, Event) error
	// Sealed returns the reason why this node is sealed, or nil.
	Sealed func(context.Context) *fault.Error

	Version string
	// Paused suspends the methods that change an external system.
	Paused bool
	// AllowLinkLocal allows databases and endpoints at link-local addresses.
	AllowLinkLocal bool
	// IsServer reports whether a server of this region listens on an address.
	IsServer func(netip.AddrPort) bool

	Log   *slog.Logger
	Meter metric.Meter
}

// Runner rotates the secrets of the region while this node leads.
type Runner struct {
	cfg      Config
	attempts metric.Int64Counter
	term     atomic.Pointer[term] // nil while this node does not lead
}

// New returns a Runner without starting it.
func New(cfg Config) (*Runner, error) {
	if cfg.Copies == nil {
		cfg.Copies = noCopies{}
	}
	r := &Runner{cfg: cfg}
	return r, r.registerMetrics()
}

// Run runs until ctx ends. The region must be ready before, and stop afterwards.
func (r *Runner) Run(ctx context.Context) error {
	leading.While(ctx, r.cfg.Region.Leads, r.lead)
	return nil
}
