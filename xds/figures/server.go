package figures

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/grpc"

	"supercluster/internal/base/fault"
	"supercluster/xds/envoystats"
	"supercluster/xds/resources"
)

// Proxy is whose figures a stream brings.
type Proxy struct {
	ID, Tenant, Namespace string
	Key                   uint64 // identifies it in rollouts
	Sidecar               bool
	Stats                 resources.StatsLevel
	// Interval is the time between its reports, according to its bootstrap; zero for the default.
	Interval time.Duration
	// Serves reports whether it has requests of another tenant, too; nil: of none.
	Serves func(tenant string) bool
	// Reported, if set, also receives each of its messages, with the period that the counters cover. It must not keep the slice.
	Reported func(stats []envoystats.Stat, period time.Duration)
	// Follower, if set, receives the same at a lower cost.
	Follower Follower
	// Skipped, if set, is called for each message that the server had no time for.
	Skipped func()
}

// Follower receives the messages of one proxy. It must not keep the slices.
type Follower interface {
	// Resolve is called before Add if the names of the statistics differ from those of the previous message.
	// It returns the size of what it keeps until the next call; see envoystats.Entries.
	Resolve(stats []envoystats.Stat) (entries int)
	// Add takes the values of a message, whose counters cover a period. The names may be missing.
	Add(stats []envoystats.Stat, period time.Duration, now time.Time)
}

// Config configures a Server. Identify is required.
type Config struct {
	// Identify says who opened a stream, by its credential and what the proxy calls itself. An error refuses it.
	Identify func(ctx context.Context, n *corev3.Node) (Proxy, error)
	// Healthy counts the instances of a service that may get requests; nil: nobody knows.
	Healthy func(tenant, namespace, service string) int
	// Busy reports whether the server is sending configuration, which goes before reports; nil: never.
	Busy   func() bool
	Limits Limits
	Meter  metric.Meter // nil: none
}

// Limits bound what proxies cost. A zero field means its default.
type Limits struct {
	Streams  int           // concurrent streams; default 20,000
	Messages float64       // messages a second of one proxy, which sends some every 5 s; default 40
	PerProxy int           // services and routes of one proxy; default 2,000
	All      int           // those of all proxies together; default 200,000
	Indexed  int           // entries kept so that names are parsed only once, 70 to 100 for a sidecar with 20 services; default 1,500,000
	Named    int           // services and routes that metrics name; default 1,000
	Silent   time.Duration // how long a proxy with the default interval may send nothing; default 30 s
	Idle     time.Duration // how long metrics name what gets no requests; default 1 h
	Points   int           // points of the history, 20 to 130 bytes each; default 400,000
	Wait     time.Duration // how long a message may wait for those of other proxies before it is skipped; default 4 s
}

func (l Limits) withDefaults() Limits {
	or(&l.Streams, 20_000)
	or(&l.Messages, 40)
	or(&l.PerProxy, 2_000)
	or(&l.All, 200_000)
	or(&l.Indexed, 1_500_000)
	or(&l.Named, 1_000)
	or(&l.Silent, 30*time.Second)
	or(&l.Idle, time.Hour)
	or(&l.Points, 400_000)
	or(&l.Wait, 4*time.Second)
	return l
}

func or[N int | float64 | time.Duration](field *N, value N) {
	if *field <= 0 {
		*field = value
	}
}

// Server takes the figures of proxies.
type Server struct {
	metricsv3.UnimplementedMetricsServiceServer

	cfg    Config
	limits Limits

	alive    context.Context // until End
	stop     func()
	running  sync.WaitGroup // streams
	decoders chan *decoder
	priority priority
	skipped  atomic.Int64

	mu      sync.Mutex
	streams int
	table   table
}

// New creates a Server. An error is of the metrics alone: without them it works.
func New(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, limits: cfg.Limits.withDefaults(), priority: priority{busy: cfg.Busy}, decoders: newDecoders()}
	s.alive, s.stop = context.WithCancel(context.Background())
	s.table = newTable(&s.limits)
	return s, s.measure(cfg.Meter)
}

// Register adds the service to a gRPC server.
func (s *Server) Register(r grpc.ServiceRegistrar) { metricsv3.RegisterMetricsServiceServer(r, s) }

// End ends all streams, and those that come later, and waits for them.
func (s *Server) End() {
	s.mu.Lock() // no stream begins while the end waits
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
}

// StreamMetrics takes the figures of one proxy until it leaves. Envoy opens another stream with the next figures when one ended.
func (s *Server) StreamMetrics(g metricsv3.MetricsService_StreamMetricsServer) error {
	if err := s.begin(); err != nil {
		return err
	}
	defer s.end()
	return s.take(g)
}

func (s *Server) begin() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.alive.Err() != nil {
		return errStopping()
	}
	if s.streams >= s.limits.Streams {
		return fault.New(fault.Exhausted, "this server already receives metrics from %d proxies, which is the limit", s.limits.Streams)
	}
	s.streams++
	s.running.Add(1)
	return nil
}

func (s *Server) end() {
	s.mu.Lock()
	s.streams--
	s.mu.Unlock()
	s.running.Done()
}

func errStopping() error { return fault.New(fault.Unavailable, "this server is stopping") }
