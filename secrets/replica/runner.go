package replica

import (
	"context"
	"crypto/hpke"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/secrets/envelope"
	"supercluster/secrets/store"
)

// Region is the replicated store. Package region implements it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Pin() (rows state.Reader, release func(), err error)
	Load(ctx context.Context, fn func(record.Record) error, kinds ...record.Kind) (record.Positions, error)
	Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error
	Leads() (leads bool, changed <-chan struct{})
}

// Config configures a Runner. All fields except Rejecting are required.
type Config struct {
	// Self is the ID of this region.
	Self   [16]byte
	Region Region
	Views  store.Views
	Store  *store.Store
	// CertificateKey encrypts the private keys of certificates in this region.
	CertificateKey *envelope.Key
	// RegionKey returns the current version of a key that belongs to the region, and FormerKeys the earlier ones.
	RegionKey  func(ctx context.Context, name string) ([]byte, error)
	FormerKeys func(ctx context.Context, name string) ([][]byte, error)
	// Publish stores the public key in the document of this region, and PublishFormer the IDs of the earlier ones.
	Publish       func(ctx context.Context, public []byte) error
	PublishFormer func(ctx context.Context, ids [][]byte) error
	// Rejecting lists the peers that reject the connections of this region.
	Rejecting func() [][16]byte
	// Age returns the time since the last sign of life from a peer.
	Age func(region [16]byte) (_ time.Duration, known bool)
	// AskOutdated returns the result of Outdated in a peer.
	AskOutdated func(ctx context.Context, region [16]byte, tenant uint32, m *pb.Secret) (bool, error)
	// AskKey reports whether a peer encrypts for a public key of this region, and Leader reaches the node that can ask.
	AskKey func(ctx context.Context, region [16]byte, public []byte) (bool, error)
	Leader leading.Region
	// Operator reports whether a principal of a peer may change the homes of a tenant.
	Operator func(region [16]byte, principal string, tenant uint32) bool

	Log   *slog.Logger
	Meter metric.Meter
}

// Runner replicates secrets while its node is the leader.
type Runner struct {
	cfg       Config
	metrics   *metrics
	current   atomic.Pointer[term]       // nil unless this node leads
	rejecting atomic.Pointer[[][16]byte] // the last result of Config.Rejecting
	answers   answers                    // empty unless this node leads

	keyMu   sync.Mutex
	derived map[string]hpke.PrivateKey // by seed
}

// New returns a Runner.
func New(cfg Config) (*Runner, error) {
	r := &Runner{cfg: cfg, derived: map[string]hpke.PrivateKey{}}
	r.rejecting.Store(new([][16]byte))
	var err error
	r.metrics, err = newMetrics(cfg.Meter, r.current.Load)
	return r, err
}

// Run replicates secrets whenever this node is the leader, until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	leading.While(ctx, r.cfg.Region.Leads, r.lead)
	return nil
}

// Reconciled reports whether this node leads, and has handled the commits up to a system revision.
func (r *Runner) Reconciled(revision uint64) bool {
	t := r.current.Load()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	at, idle := t.queue.Idle()
	return idle && at.System >= revision
}

// lead runs terms until ctx ends. A term fails if it cannot read the store or falls behind compaction.
func (r *Runner) lead(ctx context.Context) {
	defer r.current.Store(nil)
	defer r.answers.forgetAll()
	for {
		t := newTerm(r)
		r.current.Store(t)
		if err := t.run(ctx); err != nil && ctx.Err() == nil && !transient(err) {
			r.cfg.Log.Warn("cannot follow the changes of secrets; starting again", "error", err)
		}
		if !lifecycle.Sleep(ctx, time.Second) {
			return
		}
	}
}
