package xds

import (
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"supercluster/federation/guests"
	"supercluster/federation/outdated"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
	"supercluster/secrets/envelope"
	"supercluster/xds/figures"
	"supercluster/xds/ir"
)

// Views gives the registry view and its changes; package registry/live implements it.
type Views interface {
	View() *registry.View
	// Follow calls fn first with everything, then with each change. Changes that happen while fn runs are merged.
	Follow(ctx context.Context, fn func(v *registry.View, c registry.Changes) error) error
}

// Reaches tells how this region reaches the others: their state and cost.
type Reaches interface {
	// Reach returns the current state; nil if nothing is known.
	Reach() *plan.Reach
	// ReachChanged returns a channel that is closed when Reach differs from its value at the time of the call.
	ReachChanged() <-chan struct{}
}

// Authority is the workload CA of the region; package secrets/meshca implements it.
type Authority interface {
	// Trust returns the current trust domains; nil until the region has a CA.
	Trust() *workload.Trust
	// TrustChanged returns a channel that is closed when Trust differs from its value at the time of the call.
	TrustChanged() <-chan struct{}
	// Issue generates a key and signs it. It creates the CA if necessary; afterwards Trust is not nil.
	Issue(ctx context.Context, name workload.Name) (workload.Leaf, error)
}

// Config configures a Server. Views is required.
type Config struct {
	Views Views
	// Reaches orders the other regions. If nil, all are up and ordered by name.
	Reaches Reaches
	// Domains are the domains that DNS serves. Sidecars accept service names below them too.
	Domains []string
	// Region and Node identify this server to its clients.
	Region, Node string
	// Synced reports whether the views are current enough to serve. Until then every stream is refused. If nil, they
	// always are.
	Synced func() bool
	// Recent returns the position of the newest write. A new stream waits until it is published, at most
	// Limits.CatchUp. It may block until its context ends. If nil, a new stream gets what is published.
	Recent func(ctx context.Context) record.Positions
	// Leaderless returns for how long this server has known no leader. If nil, it always knows one.
	Leaderless func() time.Duration
	// CanCommit reports whether this server is in contact with a working majority. If nil, it always is.
	CanCommit func() bool
	// Copies tells which records of its peers the region has. If nil, no proxy can fail over to it.
	Copies guests.Copies
	// Store tells whether the region is recovering from a loss of data. If nil, it never is.
	Store outdated.Store
	// Secrets decrypts the private keys of certificates; nil: the server has no key for that.
	Secrets *envelope.Key
	// Authority issues workload certificates. If nil, no client gets a workload identity.
	Authority Authority
	// Authorize returns the principal that opened a stream. If nil, it is taken from the context.
	Authorize func(ctx context.Context) access.Principal
	// OpenProxy counts a stream toward the quota of its tenant until release is called, or rejects it.
	// If nil, tenants have no quotas.
	OpenProxy func(tenant string) (release func(), err error)
	// Connections closes the connections of clients that should go to another server. If nil, they stay open.
	Connections Connections
	// Nodes are those over which streams are spread. If nil, this server moves none.
	Nodes   Nodes
	Limits  Limits
	Figures figures.Limits // of what Envoys report about their traffic
	Log     *slog.Logger   // nil: none
	Meter   metric.Meter   // nil: none
	Tracer  trace.Tracer   // nil: none
}

// sendLimit is the default of Limits.Send, and the time-out of TCP for unacknowledged data.
const sendLimit = 30 * time.Second

// DefaultStreams is the default of Limits.Streams.
const DefaultStreams = 20_000

// Limits bound the cost of clients. A zero field means its default.
type Limits struct {
	Streams        int           // concurrent streams; default 20,000
	NewStreams     float64       // new streams per second; default 1,000
	NewStreamsWait time.Duration // longest wait of a new stream for the rate limit; default 5 s
	Names          int           // resource names that one stream may subscribe to; default 50,000
	NameBytes      int           // length of one resource name; default 512
	NodeIDBytes    int           // length of node.id; default 256
	RequestBytes   int           // size of one request; default 4 MiB
	FirstRequest   time.Duration // longest wait for the first request; default 15 s
	CatchUp        time.Duration // longest wait of a new stream for earlier writes; default 1 s
	Send           time.Duration // longest time to send a response; default 30 s
	Acknowledge    time.Duration // longest wait for an acknowledgement; default 5 min
	Gate           time.Duration // longest wait of routes for clusters in flight; default 5 s
	Linger         time.Duration // how long an Envoy keeps a cluster that no route leads to; default 30 s
	Reread         time.Duration // time until proxies read the files of certificates again; default 1 h
	Retry          time.Duration // the same after a file was missing or wrong, and for a port that was in use; default 30 s
	TryAgain       time.Duration // time until a version that clients rejected is sent again; default 10 min
	Rebalance      time.Duration // time between two comparisons with the streams of other nodes; default 1 s
	Load           time.Duration // longest wait of a request for a host that its sidecar loads on demand; default 20 s
	LargeNamespace int           // virtual hosts above which a sidecar loads on demand by default; default 200
	Join           time.Duration // time that a sidecar gets to open a new port before proxies call it; default 1 s
}

func (l Limits) withDefaults() Limits {
	setDefault(&l.Streams, DefaultStreams)
	setDefault(&l.Names, 50_000)
	setDefault(&l.NameBytes, 512)
	setDefault(&l.NodeIDBytes, 256)
	setDefault(&l.RequestBytes, 4<<20)
	setDefault(&l.NewStreamsWait, 5*time.Second)
	setDefault(&l.FirstRequest, 15*time.Second)
	setDefault(&l.CatchUp, time.Second)
	setDefault(&l.Send, sendLimit)
	setDefault(&l.Acknowledge, 5*time.Minute)
	setDefault(&l.Gate, 5*time.Second)
	setDefault(&l.Linger, 30*time.Second)
	setDefault(&l.Reread, time.Hour)
	setDefault(&l.Retry, 30*time.Second)
	setDefault(&l.TryAgain, 10*time.Minute)
	setDefault(&l.Rebalance, time.Second)
	setDefault(&l.Load, 20*time.Second) // Envoy takes up to 15 s to notice that its server hangs
	setDefault(&l.LargeNamespace, 200)
	setDefault(&l.Join, ir.DefaultJoinDelay)
	if l.NewStreams <= 0 {
		l.NewStreams = 1000
	}
	return l
}

func setDefault[T int | time.Duration](v *T, fallback T) {
	if *v <= 0 {
		*v = fallback
	}
}
