package dns

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	defaultDomain       = "sc.internal"
	defaultConsulDomain = "consul"
	defaultRate         = 5000
	maxAliases          = 16
	maxTTL              = time.Hour
)

// Config configures a Server. View and Addr are required.
type Config struct {
	// View returns the current registry view. It is called for each response.
	View func() *registry.View
	// Reach returns how well this region reaches the others. It is called for each response, from several goroutines. If
	// Reach is nil, other regions are ordered by name.
	Reach func() *plan.Reach
	// Region and Zone are the location of the clients, for the plan.
	Region, Zone string
	// Domain is the domain that is served; default sc.internal. Aliases are additional domains with the same names below
	// them.
	Domain  string
	Aliases []string
	// Consul enables Consul's names below ConsulDomain (default consul), and PTR records. See SetCatalog.
	Consul       bool
	ConsulDomain string
	// Tenant is the tenant whose services are served; default `default`.
	Tenant string
	// Tenants are served too, under names that contain `<tenant>.tenant`.
	Tenants []string
	// Addr is the UDP and TCP address to listen on, host:port. Port 0 selects a free port.
	Addr string
	// TTL of the records, at most 1 h. With the default 0, clients do not cache them. For a response that may change soon
	// the TTL is at most 1 s: one from a region that is not up, or with unhealthy endpoints.
	TTL time.Duration
	// RatePerSource limits the UDP queries per second that are answered for one source, an IPv4 address or IPv6 /64
	// network. 0 means 5,000; a negative value means no limit.
	RatePerSource int
	// Trusted lists the networks of resolvers. Their queries are exempt from the limits per source,
	// and their UDP responses can be as large as they ask for. nil means loopback.
	Trusted []netip.Prefix
	// Incomplete reports whether the region has lost records. Unknown names then get SERVFAIL instead of NXDOMAIN, so that
	// clients keep their addresses or ask another server. It may be nil.
	Incomplete func() bool
	// Ages returns a function for the age of a region's imported data: the data is at most that old; false means that the
	// age is unknown. Ages is called for each response, before View, from several goroutines. If Ages is nil, no data
	// counts as old.
	Ages  func() func(region [16]byte) (time.Duration, bool)
	Log   *slog.Logger
	Meter metric.Meter
}

func (c Config) withDefaults() Config {
	if c.Domain == "" {
		c.Domain = defaultDomain
	}
	if c.ConsulDomain == "" {
		c.ConsulDomain = defaultConsulDomain
	}
	if c.Tenant == "" {
		c.Tenant = registry.DefaultTenant
	}
	if c.RatePerSource == 0 {
		c.RatePerSource = defaultRate
	}
	if c.Trusted == nil {
		c.Trusted = loopback()
	}
	c.TTL = min(max(c.TTL, 0), maxTTL)
	if c.Reach == nil {
		c.Reach = func() *plan.Reach { return nil }
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Meter == nil {
		c.Meter = noop.Meter{}
	}
	return c
}

// Server is the DNS server of a region.
type Server struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	limiter *sourcelimit.Limiter[[8]byte]
	epoch   time.Time
	trusted networks
	catalog atomic.Pointer[Catalog]

	rateLog, sizeLog, connectionLog *limitLog

	mu       sync.Mutex
	respond  *responder // nil before Listen
	exchange *responder // like respond, but always with Consul's names
	listener net.Listener
	packets  []*net.UDPConn
}

// New creates a Server. It starts nothing; call Run.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	return &Server{
		cfg: cfg, log: cfg.Log, metrics: newMetrics(cfg.Meter),
		limiter: newLimiter(cfg.RatePerSource), epoch: time.Now(), trusted: cfg.Trusted,
		rateLog:       &limitLog{log: cfg.Log, message: "DNS queries exceed dns.rate and are dropped or truncated"},
		sizeLog:       &limitLog{log: cfg.Log, message: "UDP responses for Consul's names omit instances, because the source is not trusted"},
		connectionLog: &limitLog{log: cfg.Log, message: "DNS connections exceed a limit and are closed"},
	}
}

// Listen checks the configuration and opens the sockets, so that the caller learns of an invalid value or a port in use
// before it starts anything. Run calls Listen if the caller did not.
func (s *Server) Listen() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.respond != nil {
		return nil
	}
	zones, err := newZones(s.cfg.Domain, s.cfg.Aliases)
	if err != nil {
		return err
	}
	consul, err := newZone("dns.consul-domain", s.cfg.ConsulDomain)
	if err != nil {
		return err
	}
	s.listener, s.packets, err = listen(s.cfg.Addr)
	if err != nil {
		return err
	}
	s.respond = &responder{
		view: s.cfg.View, reach: s.cfg.Reach, tenant: s.cfg.Tenant, zones: zones, servers: s.nameServers(),
		build: builder{
			client: plan.Client{Region: s.cfg.Region, Zone: s.cfg.Zone}, ttl: uint32(s.cfg.TTL / time.Second),
		},
		cache: newCache(), metrics: s.metrics, ages: s.cfg.Ages, incomplete: s.cfg.Incomplete, tenants: newTenantSet(s.cfg.Tenants),
	}
	if s.exchange = s.respond.withConsul(consul, &s.catalog); s.cfg.Consul {
		s.respond = s.exchange
	}
	return nil
}

// withConsul returns a responder that also serves Consul's names below a domain.
func (r *responder) withConsul(domain zone, catalog *atomic.Pointer[Catalog]) *responder {
	c := *r
	c.zones, c.reverse, c.catalog, c.consulCache = slices.Clone(r.zones), domain, catalog, newCache()
	c.consulCache.shardBytes = consulShardBytes
	if at := slices.Index(c.zones, domain); at >= 0 {
		c.zones[at].names = bothNames
		return &c
	}
	domain.names = consulNames
	c.zones = append(c.zones, domain)
	slices.SortStableFunc(c.zones, func(a, b zone) int { return b.depth - a.depth })
	return &c
}

// CheckDomains returns an error if a server cannot use these domains.
func CheckDomains(domain string, aliases []string) error {
	_, err := newZones(domain, aliases)
	return err
}

// newZones parses the domains. Those with the most labels come first, so that a domain below another one is found before
// it.
func newZones(first string, aliases []string) ([]zone, error) {
	if len(aliases) > maxAliases {
		return nil, fault.Field("dns.aliases", "%d aliases, the limit is %d", len(aliases), maxAliases)
	}
	domain, err := newZone("dns.domain", first)
	if err != nil {
		return nil, err
	}
	zones := []zone{domain}
	for _, name := range aliases {
		z, err := newZone("dns.aliases", name)
		if err != nil {
			return nil, err
		}
		zones = append(zones, z)
	}
	slices.SortStableFunc(zones, func(a, b zone) int {
		if a.depth != b.depth {
			return b.depth - a.depth
		}
		return strings.Compare(a.wire, b.wire)
	})
	return slices.Compact(zones), nil
}

func (s *Server) nameServers() []netip.Addr {
	at, err := netip.ParseAddrPort(s.listener.Addr().String())
	if err != nil || at.Addr().IsUnspecified() {
		return nil
	}
	return []netip.Addr{at.Addr().Unmap().WithZone("")}
}

// Addr returns the address of the listener, host:port. It is empty before Listen.
func (s *Server) Addr() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return ""
	}
	return s.listener.Addr().String()
}

// Run answers queries until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	if err := s.Listen(); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, conn := range s.packets {
		g.Go(func() error { return s.serveUDP(ctx, conn) })
	}
	t := &tcpServer{Server: s, sources: map[[8]byte]int{}, open: map[net.Conn]struct{}{}}
	g.Go(func() error { return t.serve(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		_ = s.Close()
		t.closeAll()
		return nil
	})
	return g.Wait()
}

// Close releases the port that Listen has opened. It is only required if Run is never called.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.respond == nil {
		return nil
	}
	for _, conn := range s.packets {
		_ = conn.Close()
	}
	return s.listener.Close()
}
