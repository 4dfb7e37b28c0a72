package callgraph

import (
	"cmp"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"go.opentelemetry.io/otel/metric"
	"golang.org/x/time/rate"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Config configures a Store. All fields are optional.
type Config struct {
	// Bare returns the protocol of a port if its service has instances, and none of them is in the mesh.
	Bare   func(service registry.ServiceKey, port string) (pb.Protocol, bool)
	Limits Limits
	Log    *slog.Logger
	Meter  metric.Meter
}

// Limits bound the number of edges, each of which takes up to 10 KB. A zero field means its default.
type Limits struct {
	PerService int // that the sidecars of one service report; default 2,000
	PerTenant  int // default 10,000
	All        int // default 20,000
	Named      int // destinations that metrics name; default 1,000
}

// sweepEvery is the shortest time between two searches for expired edges.
const sweepEvery = time.Minute

// stripes is the number of versions of services.
const stripes = 1 << 14

// edgeKey identifies an edge within the tenant of its destination.
type edgeKey struct {
	namespace, destination string
	// caller is a SPIFFE ID, or empty. If the calls are not encrypted, it has no trust domain.
	caller    string
	encrypted bool
	protocol  pb.Protocol
}

type edge struct {
	history
	// report is the number of the last report with this edge, and open the calls that it had in progress.
	report   uint64
	open     uint32
	reporter unique.Handle[registry.ServiceKey]
	// logged is the time of the last log line about denied calls, and about audited ones, in Unix nanoseconds.
	logged [2]int64
}

type tenant struct {
	edges map[edgeKey]*edge
	// dropped is the last time at which a limit kept an edge out, or a report was skipped.
	dropped time.Time
}

// Store holds the calls that sidecars have reported to this node.
type Store struct {
	cfg     Config
	started time.Time
	lines   *rate.Limiter
	// versions count the changes of services, which share them by their hash.
	versions [stripes]atomic.Uint32
	seed     maphash.Seed
	peers    peers

	mu       sync.Mutex
	tenants  map[string]*tenant
	reported map[registry.ServiceKey]int // the number of edges by reporter
	totals   map[registry.ServiceKey]*total
	size     int
	dropped  int64
	swept    time.Time
	sweeps   uint32 // changes when a sweep removes an edge or a total
	reports  uint64
}

// New creates a Store that observes from now on. An error concerns only the metrics: the Store works.
func New(cfg Config, now time.Time) (*Store, error) {
	l := &cfg.Limits
	l.PerService, l.PerTenant, l.All, l.Named = cmp.Or(l.PerService, 2_000), cmp.Or(l.PerTenant, 10_000), cmp.Or(l.All, 20_000), cmp.Or(l.Named, 1_000)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s := &Store{
		cfg: cfg, started: now, swept: now, seed: maphash.MakeSeed(), lines: rate.NewLimiter(linesPerSecond, linesAtOnce),
		tenants: map[string]*tenant{}, reported: map[registry.ServiceKey]int{}, totals: map[registry.ServiceKey]*total{},
	}
	return s, s.measure(cfg.Meter)
}

func (s *Store) tenantOf(name string) *tenant {
	if s.tenants[name] == nil {
		s.tenants[name] = &tenant{edges: map[edgeKey]*edge{}}
	}
	return s.tenants[name]
}

// edgeOf finds or creates an edge. It returns nil at a limit.
func (s *Store) edgeOf(reporter registry.ServiceKey, k edgeKey) *edge {
	t := s.tenantOf(reporter.Tenant)
	if e := t.edges[k]; e != nil {
		return e
	}
	if l := s.cfg.Limits; s.size >= l.All || len(t.edges) >= l.PerTenant || s.reported[reporter] >= l.PerService {
		return nil
	}
	e := &edge{reporter: unique.Make(reporter)}
	t.edges[k] = e
	s.size++
	s.reported[reporter]++
	return e
}

// sweep removes what no window includes any longer.
func (s *Store) sweep(now time.Time) {
	if now.Sub(s.swept) < sweepEvery {
		return
	}
	s.swept = now
	oldest := periodOf(MaxWindow, now).start()
	for name, t := range s.tenants {
		for k, e := range t.edges {
			if !e.last.Before(oldest) {
				continue
			}
			delete(t.edges, k)
			s.size--
			s.sweeps++
			reporter := e.reporter.Value()
			s.reported[reporter]--
			if s.reported[reporter] == 0 {
				delete(s.reported, reporter)
			}
		}
		if len(t.edges) == 0 && t.dropped.Before(oldest) {
			delete(s.tenants, name)
		}
	}
	for k, t := range s.totals {
		if t.last.Before(oldest) {
			delete(s.totals, k)
			s.sweeps++
		}
	}
}
