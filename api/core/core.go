package core

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/secrets/envelope"
)

// Region is the replicated store, as package region gives it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Linearize(ctx context.Context) (record.Positions, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
	History(ctx context.Context, k record.Key, limit int) ([]record.Record, record.Freshness, error)
	Follow(ctx context.Context, from record.Positions, idle time.Duration,
		fn func(commits []record.Commit, at record.Positions) error) error
	Freshness() record.Freshness
	Status() regioninfo.Status
}

// Views is the registry's view, as package registry/live gives it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Sources tells how old this region's copies of other regions are, as package federation gives it.
type Sources interface {
	// Ages is asked before a read. What it gives says how long ago, at most, this node knew that the copy of a region which the
	// read shows was not behind; false: nobody knows.
	Ages() func(region [16]byte) (time.Duration, bool)
	// Progress tells how far what is here of the other regions goes that a watch shows records of, and at which positions of
	// this node it was so.
	Progress(w federation.Watched) ([]federation.Progress, record.Positions, error)
}

// Homes knows which region records belong to and asks other regions, as package federation does.
type Homes interface {
	// Self gives the id of this region and its incarnation.
	Self() (region [16]byte, incarnation uint64)
	// Incarnation gives the incarnation of this region as the store of this node has it now, 0 while it exchanges nothing, and what is
	// closed when the next one begins.
	Incarnation(ctx context.Context) (incarnation uint64, ended <-chan struct{}, err error)
	// Home gives the home of a placed record, FreshHome as the store of this node has it now, and Homes every home that
	// records with a prefix can have.
	Home(tenant, namespace uint32, name string) federation.Home
	FreshHome(tenant, namespace uint32, name string) (federation.Home, error)
	Homes(tenant, namespace uint32, prefix string) []federation.Home
	// Forward makes a call in another region and gives its encoded answer.
	Forward(ctx context.Context, region [16]byte, c *federation.ForwardedCall) ([]byte, error)
	// Await waits until what is here of a region covers a revision of it.
	Await(ctx context.Context, region [16]byte, incarnation, revision uint64, classes ...record.Class) error
	// Seen gives a revision that another region had reached when this one was at a revision; 0 when nobody knows.
	Seen(region [16]byte, here uint64) uint64
}

// Config is what a Core is made of. Region, Views, Log and Meter are required.
type Config struct {
	Region  Region
	Views   Views
	Homes   Homes   // nil: every record is this region's own
	Sources Sources // nil: nothing is known of the age of other regions' copies
	// Observed has the view with the results of checks that this node cannot commit. It may be nil.
	Observed interface{ View() *registry.View }
	// Group is nil if the region has no identity. Spread is set only in a group.
	Group  Group
	Spread func(context.Context, record.Positions)
	// Reach gives how this region reaches the others, for lookups; nil: they stand by name.
	Reach func() *plan.Reach
	// Heartbeats is nil if the node does not accept heartbeats.
	Heartbeats Heartbeats
	// SharedAccess is nil if the region has no identity.
	SharedAccess SharedAccess

	// Secrets encrypts private keys; nil: the server has no key for that, and takes none.
	Secrets *envelope.Key

	// RegionName and Node name the place in answers.
	RegionName string
	Node       string
	// Traced: the contexts of calls carry spans.
	Traced bool
	// Stopping is closed when the node begins to stop: watches end then.
	Stopping <-chan struct{}
	Limits   Limits
	Log      *slog.Logger
	Meter    metric.Meter
}

// Limits bound what callers may ask for.
type Limits struct {
	// ReadRate, WriteRate and OpenRate are calls a second of one principal: reads, writes and opened streams.
	ReadRate  float64
	WriteRate float64
	OpenRate  float64
	// Watches is how many watches one principal may have open on this node.
	Watches int
	// SendTimeout is how long one message to a client may take before its stream is ended.
	SendTimeout time.Duration
	// ReadTimeout is the deadline of reads that wait and bring none. Writes that bring none have the region's.
	ReadTimeout time.Duration
}

// Core is the part of a node that all its APIs share.
type Core struct {
	Quotas    *Quotas // of calls that their principal may make
	Refusals  *Quotas // of calls that it may not
	Tenants   *TenantQuotas
	Watches   *Watches
	Reads     *Reads
	Records   *Records
	Writes    *Writes
	Forwards  *Forwards
	Instances *Instances
	Grants    *Grants
	Audit     Auditor

	serial uint64
}

// New makes a core.
func New(cfg Config) (*Core, error) {
	reads := &Reads{cfg: cfg}
	reads.tracker, _ = cfg.Homes.(tracker)
	records := newRecords(reads)
	metrics, err := newForwardMetrics(cfg.Meter)
	tenants := newTenantQuotas(cfg)
	var watches *Watches
	if err = errors.Join(err, tenants.measure(cfg.Meter)); err == nil {
		watches, err = newWatches(cfg, reads, tenants)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the API metrics")
	}
	writes := &Writes{cfg: cfg, reads: reads, tenants: tenants}
	return &Core{
		Quotas: NewQuotas(cfg.Limits, ""), Refusals: NewQuotas(cfg.Limits, "denied "),
		Reads: reads, Records: records, Writes: writes, Tenants: tenants,
		Forwards:  &Forwards{cfg: cfg, records: records, metrics: metrics},
		Watches:   watches,
		Grants:    &Grants{writes: writes},
		Audit:     NoAudit{},
		serial:    lastSerial.Add(1),
		Instances: &Instances{cfg: cfg, reads: reads, writes: writes, drains: newDrains(cfg, writes)},
	}, nil
}
