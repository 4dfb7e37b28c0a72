package meshca

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/workload"
)

const docs = "docs/operations/mesh-ca.md"

// Region is the replicated store. Package region implements it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Pin() (rows state.Reader, release func(), err error)
	Changed() <-chan struct{}
	Leads() (leads bool, changed <-chan struct{})
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Views gives the registry view. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Held says which roots a connected proxy has acknowledged. Trust is nil if it has acknowledged none.
type Held struct {
	Proxy string
	Trust *workload.Trust
}

// Config configures an Authority. All fields are required unless they say otherwise.
type Config struct {
	Region Region
	Views  Views
	// RegionID, in hexadecimal, is empty if the region has no identity. The trust domain of the
	// workloads is RegionID.Domain.
	RegionID, Domain string
	// LeafTTL is the lifetime of the certificates that this node issues.
	LeafTTL time.Duration
	// RegionKey returns a key that belongs to the region.
	RegionKey func(ctx context.Context, name string) ([]byte, error)
	// Keyless returns the reason why no node can use the key ring, or nil.
	Keyless func(ctx context.Context) error
	// Nodes lists the members of the region, and Held the proxies of this node.
	Nodes func() []string
	Held  func() []Held
	// Publish stores the roots in the document of this region. It is nil if RegionID is empty.
	Publish func(ctx context.Context, mesh *pb.MeshTrust) error

	Log   *slog.Logger
	Meter metric.Meter
}

// Authority is the workload CA as one node sees it.
type Authority struct {
	cfg     Config
	metrics *metrics
	current atomic.Pointer[snapshot]
	signer  atomic.Pointer[signer]
	// renewAfter is a time.Duration.
	renewAfter atomic.Int64
	ready      chan struct{}
	// creating is held while this node changes the record in order to sign.
	creating chan struct{}

	mu      sync.Mutex // held while current is replaced
	changed chan struct{}
}

// New returns an Authority. It writes nothing until a certificate is first needed.
func New(cfg Config) (*Authority, error) {
	a := &Authority{cfg: cfg, ready: make(chan struct{}), creating: make(chan struct{}, 1), changed: make(chan struct{})}
	a.current.Store(&snapshot{})
	var err error
	a.metrics, err = newMetrics(cfg.Meter, a.current.Load)
	return a, err
}

// Ready is closed when Run has read the stored state once.
func (a *Authority) Ready() <-chan struct{} { return a.ready }

// Run follows the stored state, and rotates the CA while this node is the leader, until ctx ends.
func (a *Authority) Run(ctx context.Context) error {
	if _, err := a.refresh(); err != nil {
		a.cfg.Log.Error("cannot read the workload CA", "error", err)
	}
	close(a.ready)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { a.follow(ctx); return nil })
	g.Go(func() error { a.lead(ctx); return nil })
	return g.Wait()
}

// Trust returns the current trust domains; nil until the region has a CA.
func (a *Authority) Trust() *workload.Trust { return a.current.Load().trust }

// TrustChanged returns a channel that is closed when Trust changes.
func (a *Authority) TrustChanged() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changed
}

// Problem returns the reason why the region cannot issue workload certificates, or nil.
func (a *Authority) Problem(ctx context.Context) error {
	if err := a.cfg.Keyless(ctx); err != nil {
		return keyFault(err)
	}
	return nil
}
