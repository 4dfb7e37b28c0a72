package server

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection"

	"supercluster/api/authn"
	"supercluster/api/connections"
	"supercluster/api/consul"
	"supercluster/api/core"
	"supercluster/api/discovery"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/api/internal/logins"
	"supercluster/api/internal/visitor"
	"supercluster/api/keyspace"
	"supercluster/api/kv"
	"supercluster/api/mesh"
	"supercluster/api/native"
	"supercluster/api/origin"
	"supercluster/api/secrets"
	"supercluster/api/sso"
	"supercluster/api/streams"
	"supercluster/api/subscribe"
	"supercluster/api/vault"
	"supercluster/dns"
	"supercluster/federation"
	"supercluster/federation/adoption"
	drains "supercluster/federation/drain"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/timeline"
	sealing "supercluster/secrets/envelope" // a codec has the name here
)

// Config is what a Server needs. Region, Views and Principal are required.
type Config struct {
	// Schedules is nil where no backup schedules run.
	Schedules native.Schedules
	// Webhooks is nil where no webhooks are delivered.
	Webhooks native.Webhooks
	// Discovery is nil where no discovery providers run.
	Discovery discovery.Runner
	// Timeline is nil where none is recorded.
	Timeline *timeline.Recorder
	// Adopter and Survival are set together with Federation.
	Adopter  *adoption.Adopter
	Survival native.Survival
	Drains   *drains.Controller
	// InGroup is set for the server of a group.
	InGroup bool
	// Rejoins is set if this server has started empty in a region that rejoins its peers without an operator.
	Rejoins bool
	// CheckToken, which may be nil, can reject a secret ID of the Vault API for a time.
	CheckToken logins.TokenCheck
	// CheckEtcdUser, which may be nil, does the same for the etcd user that a setting stores.
	CheckEtcdUser func(setting string) error
	// Issuers verifies the JWTs of logins. If it is nil, their keys are fetched only on demand.
	Issuers *sso.Verifier
	// AllowLinkLocal and IsServer, which may be nil, filter the addresses that login methods connect to.
	AllowLinkLocal bool
	IsServer       func(netip.AddrPort) bool

	// Queue takes batched writes for Region. If it is nil, each has a goroutine that calls Region.Propose.
	Queue Queue

	Region     native.Region
	Views      native.Views
	Members    native.Members  // nil: they can not change
	Proxies    native.Proxies  // nil: this node has none
	Rollouts   native.Rollouts // needed once a rollout is listed
	Heartbeats core.Heartbeats // nil: heartbeats are unsupported
	Sources    core.Sources    // nil: nothing is known of the age of other regions' copies
	// Observed has the results of checks that this node cannot commit, for lookups and subscriptions. It may be nil.
	Observed subscribe.Observed
	// Reach gives how this region reaches the others, for lookups; nil: they stand by name.
	Reach func() *plan.Reach
	// ReachChanged returns a channel that is closed when Reach changes. It may be nil.
	ReachChanged func() <-chan struct{}
	Homes        core.Homes        // nil: every record is this region's own
	Federation   native.Federation // nil: this region has no identity, and so no peers

	// Group is nil if the region has no identity.
	Group Group
	// Spread is set for the server of a group; see core.Core.Spread.
	Spread func(context.Context, record.Positions)
	// SharedAccess is nil if the region has no identity.
	SharedAccess core.SharedAccess

	// Principal identifies the caller; see authn.Identify and authn.Dev. An error rejects the call.
	Principal func(ctx context.Context) (access.Principal, error)
	// ForwardedRole maps the role of a caller from another region; see authn.ForwardedAs and
	// authn.ForwardedUpTo. If it is nil, calls from other regions are rejected.
	ForwardedRole func(f *federation.ForwardedCall, claimed access.Role) access.Role
	// SharedNamespaces returns the federated namespaces of a tenant that is shared with a member. It may be nil.
	SharedNamespaces func(region [16]byte, tenant uint32) []string
	// NotReady lists why this node does not serve yet; empty when it does. nil: always ready.
	NotReady func() []string
	// Open, if set, is closed when the server may serve more than health probes, its status and the end of an upgrade.
	Open <-chan struct{}

	// RegionName and Node name the place in answers. Version and Dev are shown by status.
	RegionName string
	Node       string
	Version    string
	Dev        bool

	// ServerOptions are further options of the gRPC server, for services registered from outside, and Codec is their
	// codec, which the server puts its own around; nil: protobuf.
	ServerOptions []grpc.ServerOption
	Codec         encoding.CodecV2
	// TLS is the listeners' TLS, nil for plain TCP.
	TLS *tls.Config
	// Certificates lists those that somebody has to renew; that of the node is for "server". nil: there are none.
	Certificates func() []*pb.Certificate
	// Secrets encrypts private keys; nil: the server has no key for that.
	Secrets *sealing.Key
	// SecretParts are the parts of the node that store, encrypt and rotate secrets.
	SecretParts secrets.Parts
	// Mesh are the parts of the node behind the services of the mesh.
	Mesh mesh.Parts
	// Hosts, from http.hosts, and Names, of this machine, are accepted as the host of an HTTP request,
	// as are loopback names and the address of the listener.
	Hosts, Names []string
	// OFREPOrigins are the origins of web pages that may evaluate flags over OFREP.
	OFREPOrigins []string
	// UI enables the web UI. UIDir, if set, replaces its embedded files.
	UI    bool
	UIDir string
	// UIRegions has the addresses of the UIs of other regions, as NAME=ORIGIN.
	UIRegions []string
	// Consul enables the Consul API on the HTTP listener.
	Consul bool
	// DNS, if set, gets the data of Consul's names from that API.
	DNS *dns.Server
	// Metrics serves /metrics; nil: not found.
	Metrics http.Handler
	// Audit is the audit log; the zero value records nothing.
	Audit Audit
	// Connections has the connections of the gRPC listener; nil: a table for Limits.Connections.
	Connections *connections.Table
	// Limits are the quotas; zero fields have defaults.
	Limits Limits

	Log    *slog.Logger // nil: none
	Meter  metric.Meter // nil: none
	Tracer trace.Tracer // nil: none
}

// Limits bound what callers may ask for.
type Limits struct {
	core.Limits
	// BackupTimeout is how long a client may take for a whole backup: as long the state stays pinned.
	BackupTimeout time.Duration
	// Connections is how many the gRPC listener may have open, and how many the HTTP, Vault and etcd listeners together.
	Connections int
	// BlockingQueries is how many blocking queries of the Consul API one principal may have on this node.
	BlockingQueries int
	// DeadNodeTimeout is how long the node of a dead Consul agent stays in the catalog. 0 keeps it.
	DeadNodeTimeout time.Duration
	// RequestTimeout is how long an HTTP request may take to arrive, its body included, and each 64 KiB of its answer to leave.
	RequestTimeout time.Duration
}

func (l Limits) withDefaults() Limits {
	setDefault(&l.ReadRate, 500_000)
	setDefault(&l.WriteRate, 200_000)
	setDefault(&l.OpenRate, 5_000)
	setDefault(&l.Watches, 4096)
	setDefault(&l.BlockingQueries, 16_384)
	setDefault(&l.Connections, connections.Default())
	setDefault(&l.SendTimeout, 10*time.Second)
	setDefault(&l.BackupTimeout, time.Hour)
	setDefault(&l.RequestTimeout, 60*time.Second)
	setDefault(&l.ReadTimeout, 10*time.Second)
	return l
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Server is the API of a node.
type Server struct {
	cfg       Config
	log       *slog.Logger
	core      *core.Core
	native    *native.API
	keys      *keyspace.Keys
	logins    *logins.Service
	metrics   *callMetrics
	failures  *authn.Failures
	peers     *authn.PeerCallers
	visitors  *visitor.Guard
	forwarded metric.Int64Counter // calls that other regions handed to this one

	// inventories gives the native API the credentials of the other APIs.
	inventories map[string]inventory.Source

	methodTable
	// etcd is the state of the etcd listener.
	etcd    etcdListener
	consul  *consulHandler // nil if the Consul API is disabled
	missing []string       // registered methods without a row
	http    http.Handler
	guard   *origin.Guard
	// connections are those of the gRPC listener.
	connections *connections.Table
	// httpConnections counts the connections of the HTTP, Vault and etcd listeners.
	httpConnections atomic.Int64
	// phaseKnown is set once a server that rejoins has seen its region's first phase.
	phaseKnown atomic.Bool
	// stopping is closed when Run begins to stop: streams end then.
	stopping chan struct{}
	// openStreams ends the streams whose callers lose access.
	openStreams *streams.Guard
}

// New returns a server with the native services, health and reflection registered. It starts nothing.
func New(cfg Config) (*Server, error) {
	if cfg.Region == nil || cfg.Views == nil || cfg.Principal == nil {
		return nil, fault.New(fault.Internal, "server.New requires a region, views and a principal function")
	}
	cfg.Limits = cfg.Limits.withDefaults()
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.NewMeterProvider().Meter("")
	}
	if cfg.Connections == nil {
		cfg.Connections = connections.NewTable(cfg.Limits.Connections, cfg.Log)
	}
	s := &Server{
		cfg: cfg, log: cfg.Log, connections: cfg.Connections, stopping: make(chan struct{}), methodTable: newMethodTable(),
	}
	s.guard = newGuard(&s.cfg)
	err := s.createAPIs()
	if err != nil {
		return nil, err
	}
	if err := s.createMetrics(); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the API metrics")
	}
	for _, svc := range append(s.native.Services(), batchService(s)) {
		s.register(svc)
	}
	if err := s.createEtcd(); err != nil {
		return nil, err
	}
	if err := s.createConsul(); err != nil {
		return nil, err
	}
	for _, m := range vault.Methods {
		s.metrics.add(vaultService + m.Row.Name)
	}
	grpc_health_v1.RegisterHealthServer(s, healthService{s: s, table: &s.methodTable, stopping: s.stopping})
	reflection.Register(s)
	if s.http, err = s.newHTTP(); err != nil {
		return nil, err
	}
	return s, nil
}

// createAPIs creates the core and the APIs that are built on it.
func (s *Server) createAPIs() (err error) {
	cfg := &s.cfg
	var cores core.Group
	var groupKeys keyspace.Group
	if cfg.Group != nil {
		cores, groupKeys = groupStores{cfg.Group}, groupStores{cfg.Group}
	}
	if s.core, err = core.New(core.Config{
		Group: cores, Spread: cfg.Spread, Observed: cfg.Observed,
		Region: cfg.Region, Views: cfg.Views, Homes: cfg.Homes, Sources: cfg.Sources, Reach: cfg.Reach,
		SharedAccess: cfg.SharedAccess, Heartbeats: cfg.Heartbeats, Secrets: cfg.Secrets, RegionName: cfg.RegionName, Node: cfg.Node,
		Traced: cfg.Tracer != nil, Stopping: s.stopping, Limits: cfg.Limits.Limits, Log: cfg.Log, Meter: cfg.Meter,
	}); err != nil {
		return err
	}
	s.logins = logins.New(logins.Config{
		Core: s.core, Views: cfg.Views, AllowLinkLocal: cfg.AllowLinkLocal, IsServer: cfg.IsServer,
		Failures: func() *authn.Failures { return s.failures }, Log: cfg.Log, CheckToken: cfg.CheckToken,
	})
	s.logins.Register(logins.Vault, vault.Compile)
	s.inventories = map[string]inventory.Source{
		inventory.Vault: vault.Inventory(s.logins, s.enginesOf), inventory.Consul: consul.Inventory(s.logins),
	}
	cfg.Principal = withGrants(cfg.Principal, s.logins)
	s.peers = s.newPeerCallers()
	s.visitors = &visitor.Guard{Region: cfg.RegionName, View: cfg.Views.View, Nodes: cfg.Region.Nodes, Peers: cfg.Adopter}
	if r, ok := cfg.Region.(interface{ Vacated() []string }); ok {
		s.visitors.Vacated = r.Vacated
	}
	if cfg.Audit.Log != nil {
		s.core.Audit = cfg.Audit.Log
	}
	subscriptions, err := subscribe.New(subscribe.Config{
		Core: s.core, Region: cfg.Region, Views: cfg.Views, Homes: cfg.Homes, Reach: cfg.Reach, ReachChanged: cfg.ReachChanged,
		Observed: cfg.Observed, Sources: cfg.Sources, RegionName: cfg.RegionName, Limits: cfg.Limits.Limits, Meter: cfg.Meter,
	})
	if err != nil {
		return err
	}
	store, _ := cfg.Region.(keyspace.Region)
	s.keys = keyspace.New(keyspace.Config{Core: s.core, Region: store, Stopping: s.stopping, Group: groupKeys})
	s.visitors.GroupOf, s.visitors.CatchUp, s.visitors.Decrypts = s.core.Reads.GroupOf, s.keys.CatchUp, s.decrypts
	if err := s.keys.Measure(cfg.Meter); err != nil {
		return err
	}
	keys := kv.Parts{Core: s.core, Keys: s.keys, History: func() metadata.MD { return historyHeader(cfg.Region) }, HistoryOf: historyHeader}
	s.native, err = native.New(native.Config{
		Keys: keys, Survival: cfg.Survival, Discovery: cfg.Discovery, Timeline: cfg.Timeline, Inventories: s.inventories,
		Core: s.core, Region: cfg.Region, Views: cfg.Views, Members: cfg.Members, Proxies: cfg.Proxies,
		Rollouts: cfg.Rollouts, Schedules: cfg.Schedules, Webhooks: cfg.Webhooks, Federation: cfg.Federation, Adopter: cfg.Adopter, Drains: cfg.Drains, Issuers: cfg.Issuers,
		RegionName: cfg.RegionName, Node: cfg.Node, Version: cfg.Version, Dev: cfg.Dev, TLS: cfg.TLS != nil,
		Certificates: cfg.Certificates, Secrets: cfg.Secrets, Ring: cfg.SecretParts.Ring, Stopping: s.stopping, Log: cfg.Log, Meter: cfg.Meter,
		SendTimeout: cfg.Limits.SendTimeout, BackupTimeout: cfg.Limits.BackupTimeout, Metrics: cfg.Metrics, Subscriptions: subscriptions,
		Replicas: cfg.SecretParts.Replicas, Engines: cfg.SecretParts.Engines, Unreadable: cfg.SecretParts.Unreadable,
		SecretValues: &secrets.Service{Core: s.core, Parts: cfg.SecretParts},
		KeyRing:      &secrets.KeyService{Core: s.core, Parts: cfg.SecretParts}, LocateToken: s.namespaceOfToken, CheckInGroup: s.checkInGroup,
		MeshProblem: cfg.Mesh.Problem,
		MeshCA:      &mesh.CAService{Core: s.core, Parts: cfg.Mesh},
		Workloads:   &mesh.WorkloadService{Core: s.core, Parts: cfg.Mesh, Stopping: s.stopping},
		Intentions:  &mesh.IntentionService{Core: s.core, Parts: cfg.Mesh},
		Graph:       &mesh.GraphService{Core: s.core, Parts: cfg.Mesh, AskPeers: s.askPeers},
	})
	return err
}

func (s *Server) createMetrics() (err error) {
	if s.metrics, err = newCallMetrics(s.cfg.Meter); err != nil {
		return err
	}
	if s.failures, err = authn.NewFailures(s.cfg.Meter); err != nil {
		return err
	}
	if s.forwarded, err = s.cfg.Meter.Int64Counter("supercluster.api.forwarded",
		metric.WithDescription("Calls forwarded to this region by other regions, by origin and outcome.")); err != nil {
		return err
	}
	if err := s.createStreamGuard(); err != nil {
		return err
	}
	return s.measureReady(s.cfg.Meter)
}

// HTTP is the handler of the HTTP listener.
func (s *Server) HTTP() http.Handler { return s.http }

// Grants writes access control records, for the parts of a node that do so outside the API.
func (s *Server) Grants() *core.Grants { return s.core.Grants }
