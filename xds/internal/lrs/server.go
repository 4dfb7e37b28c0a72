package lrs

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// Client is the sender of a stream.
type Client struct {
	ID, Tenant string
	// Serves reports whether it is a gateway for another tenant, and Calls whether it may call the services
	// of a namespace of its own tenant.
	Serves func(tenant string) bool
	Calls  func(namespace string) bool
}

// Config configures a Server. All fields are required.
type Config struct {
	// Identify authorizes a stream.
	Identify func(context.Context, *corev3.Node) (Client, error)
	View     func() *registry.View
	// Streams limits the concurrent streams of each tenant.
	Streams int
	Log     *slog.Logger
}

// Server receives load reports.
type Server struct {
	lrsv3.UnimplementedLoadReportingServiceServer

	cfg      Config
	warning  rate.Sometimes
	stopping chan struct{}
	// End ends all streams, and those that come later.
	End func()

	mu      sync.Mutex
	version registry.FailoverVersion
	tenants []string       // those with a capacity
	changed chan struct{}  // closed when other clients may have to report
	open    map[string]int // by tenant
	reports map[*stream]report
	// callsUntil is when proxies stop reporting for Calls.
	callsUntil time.Time
}

// report is the last one of a stream.
type report struct {
	rates   map[registry.ServiceKey]float64
	calls   map[Target]Outcomes
	expires time.Time
}

// New returns a Server that asks for no reports until Step is called.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, stopping: make(chan struct{}), changed: make(chan struct{}), open: map[string]int{}, reports: map[*stream]report{}}
	s.warning.Interval, s.End = time.Minute, sync.OnceFunc(func() { close(s.stopping) })
	return s
}

// Register adds the service to a gRPC server.
func (s *Server) Register(r grpc.ServiceRegistrar) { lrsv3.RegisterLoadReportingServiceServer(r, s) }

// Step follows the policies and gateways of a new view.
func (s *Server) Step(v *registry.View, c registry.Changes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.tenants
	if version := registry.FailoverVersionOf(v); version != s.version || c.Tenancy {
		s.version, s.tenants = version, plan.TenantsWithCapacity(v)
	}
	if !slices.Equal(before, s.tenants) || len(s.tenants) > 0 && (c.All || len(c.Gateways) > 0) {
		s.wake()
	}
}

// wake makes the idle streams check whether they are needed. The caller holds the lock.
func (s *Server) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// Needs reports whether the load of a client matters, and returns a channel that is closed when that may change.
func (s *Server) Needs(c Client) (bool, <-chan struct{}) {
	s.mu.Lock()
	tenants, changed := s.tenants, s.changed
	s.mu.Unlock()
	return slices.Contains(tenants, c.Tenant) || slices.ContainsFunc(tenants, c.Serves), changed
}

// Rates returns the requests per second of each service.
func (s *Server) Rates() map[registry.ServiceKey]float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum, now := map[registry.ServiceKey]float64{}, time.Now()
	for _, r := range s.reports {
		if now.Before(r.expires) {
			for k, rate := range r.rates {
				sum[k] += rate
			}
		}
	}
	return sum
}

// StreamLoadStats receives the reports of one client.
func (s *Server) StreamLoadStats(g lrsv3.LoadReportingService_StreamLoadStatsServer) error {
	st := &stream{Server: s, grpc: g}
	err := st.serve()
	if st.client.ID != "" && (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Denied)) {
		s.warning.Do(func() {
			s.cfg.Log.Warn("xds: rejected a load report", "client", st.client.ID, "tenant", st.client.Tenant, "error", err)
		})
	}
	return err
}

// count changes the number of a tenant's streams, and returns it.
func (s *Server) count(tenant string, change int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[tenant] += change; s.open[tenant] == 0 {
		delete(s.open, tenant)
	}
	return s.open[tenant]
}

func (s *Server) store(st *stream, r report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reports[st] = r
	if len(r.rates)+len(r.calls) == 0 {
		delete(s.reports, st)
	}
}
