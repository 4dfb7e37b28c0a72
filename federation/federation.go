package federation

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/channels"
	"supercluster/federation/exports"
	"supercluster/federation/feed"
	"supercluster/federation/heal"
	"supercluster/federation/imports"
	"supercluster/federation/internal/load"
	"supercluster/federation/internal/membership"
	"supercluster/federation/internal/recovery"
	"supercluster/federation/link"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/placement"
	"supercluster/federation/progress"
	"supercluster/federation/reach"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// Config is what a Federation needs.
type Config struct {
	Store    Store
	Identity Identity
	Node     string
	// Addresses returns the host:port of this region's federation listeners.
	Addresses func() []string
	// AddressOf returns that of one node; empty if it is unknown. It may be nil.
	AddressOf func(node string) string
	// ProbeAddresses returns the host:port of this region's probe listeners. Probe connects to one of another region and returns the round trip. If it is nil,
	// only feeds and links show which regions are up.
	ProbeAddresses func() []string
	Probe          func(ctx context.Context, address string) (roundTrip time.Duration, err error)
	// CanCommit reports whether writes on this node can commit. If it is nil, a linearizable read decides.
	CanCommit func() bool
	// View returns the registry view, for summaries. If it is nil none are written.
	View func() *registry.View
	// Rates returns the requests per second that this node's clients send to each service. It requires View, and may be nil.
	Rates func() map[registry.ServiceKey]float64
	// LoadFile is where this node keeps the shares that were planned from those rates. It may be empty.
	LoadFile string
	// FrozenFile is where this node keeps which regions are frozen. It may be empty.
	FrozenFile string
	// Now is the wall clock for invitations and reports; nil is time.Now. Ages and reachability use the monotonic clock.
	Now    func() time.Time
	Link   link.Config // without Self, Accept, Log and Meter
	Socket net.PacketConn
	// Host is set for a group, which uses the port of its host instead of Socket.
	Host *Federation
	// Data returns what moves the regional data in a retirement. It may be nil.
	Data func() adoption.Data
	// Survival answers the question of a tenant's member about a namespace that survives its region. It may be nil.
	Survival func(ctx context.Context, from [16]byte, tenant uint32, question []byte) ([]byte, error)
	// GroupStatus describes the group that this region hosts. It may be nil, and so may its result.
	GroupStatus func() *pb.GroupStatus
	// Forward executes a call that another region forwarded. If it is nil they are refused.
	Forward func(ctx context.Context, c *ForwardedCall) ([]byte, error)
	// Operator reports whether the caller, an operator in its own region, is one here. This region follows the adoptions of such callers; if it is nil,
	// those of nobody.
	Operator func(c *ForwardedCall) bool
	// Proxies visits the proxies that are connected to this region, and returns the servers that did not list theirs. It may be nil.
	Proxies func(ctx context.Context, visit func(*pb.Proxy)) (silent []string)
	// Problems returns the problems of the parts that build on federation. It may be nil.
	Problems func() []*pb.FederationProblem
	// Readiness reports to a peer what the loss of this region would cost some tenants. It may be nil.
	Readiness func(ctx context.Context, tenants []uint32) *pb.RegionReadiness
	// Drain answers the question of a peer about drains and traffic. It may be nil.
	Drain func(ctx context.Context, from [16]byte, question []byte) ([]byte, error)
	// CopyOutdated reports whether this region's copy of a secret from home serves a version that is older than the current one of m. It may be nil.
	CopyOutdated func(home [16]byte, tenant uint32, m *pb.Secret) bool
	// Secrets returns the part that changes the homes of secrets, or nil. It may be nil.
	Secrets func() adoption.Secrets
	// Access returns the part that changes the home of shared tokens, roles and bindings. It may be nil.
	Access func() adoption.Access
	// History returns the region's history ID, and Founder is set if this node creates the region without data. They let
	// the region notice that it was wiped. History may be nil unless Founder is set.
	History func() string
	Founder bool
	// HostGroup makes a wiped region rejoin without an invitation, and reject keys while the group may store them. It requires
	// History. The next four fields apply only with it.
	HostGroup bool
	// Wiped is set if a Founder knows that the region has had peers, and that it never removed one.
	Wiped bool
	// OldIdentity is set if the identity is too old to assume that a region without data is new.
	OldIdentity bool
	// OwnPart describes this region for its signed list of peers. It may be nil.
	OwnPart func() peering.OwnPart
	// GroupStores reports whether this server knows from its own files that the group stores a namespace. It may be nil.
	GroupStores func(tenant, namespace uint32) bool
	// SendOnce turns duplicates of small changes off. That halves their bytes, and a lost packet delays them by a round trip.
	SendOnce bool
	// DirectSnapshots accepts the snapshot of a channel only from its source. A group also has the setting of its Host.
	DirectSnapshots bool
	Tuning          Tuning

	Log   *slog.Logger
	Meter metric.Meter
}

// Types of the parts that callers use.
type (
	// Store is the replicated store, as package region gives it.
	Store = local.Store
	// Identity is the identity of this region, as package secrets/ca gives it.
	Identity = local.Identity
	// Tuning has periods and limits that tests and benchmarks change.
	Tuning = local.Tuning
	// Tenant is a tenant of this region, Hidden the number of records that a change of homes hides.
	Tenant = placement.Tenant
	Hidden = placement.Hidden
	// Watched is what a watch selects, Progress the replication progress of a region.
	Watched  = progress.Watched
	Progress = progress.Region
	// Home is the region that a record belongs to.
	Home = peering.Home
)

// Federation is one node's part of the exchange with other regions.
type Federation struct {
	cfg        Config
	here       *local.Region
	endpoint   *link.Endpoint
	port       port
	peers      *peering.Registry
	admission  *peering.Admission
	members    *membership.Members
	progress   *progress.Tracker
	reach      *reach.Monitor
	load       *load.Exchange
	exports    *exports.Server
	uplinks    *imports.Uplinks
	fence      *heal.Fence
	healer     *heal.Healer
	channels   *channels.Set
	placements *placement.Table
	adopter    *adoption.Adopter
	verifier   *heal.Verifier
	gate       *recovery.Gate
	removed    atomic.Bool // see Removed
	contact    *contact
	relays     *relays
	gauges     metric.Registration
	forwards   atomic.Int64 // forwarded calls of peers that are being executed
	// hosted is the federation of this server's replica of a group, while that runs.
	hosted atomic.Pointer[Federation]
}

// New returns a Federation that does not run yet. It owns the socket.
func New(cfg Config) (*Federation, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.NewMeterProvider().Meter("federation")
	}
	cfg.Tuning.Fill()
	f := &Federation{cfg: cfg, here: &local.Region{
		Identity: cfg.Identity, Node: cfg.Node, Store: cfg.Store, Now: cfg.Now, Tuning: cfg.Tuning, Log: cfg.Log, Meter: cfg.Meter,
		DirectSnapshots: cfg.DirectSnapshots || cfg.Host != nil && cfg.Host.cfg.DirectSnapshots,
	}}
	if err := f.makeParts(); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the federation metrics")
	}
	f.gate, f.admission.Fates = f.newGate(), f.adopter
	f.admission.Rejoiner, f.healer.SignsPeers, f.healer.Listed = f.gate, cfg.HostGroup, f.gate.Listed
	f.healer.OwnPart = cfg.OwnPart
	l := cfg.Link
	f.requireHosts(&l)
	f.gate.Observe(&l)
	l.Self = link.PeerID{Region: cfg.Identity.RegionID, Server: cfg.Node}
	l.Accept, l.Join, l.Log, l.Meter = f.accept, f.admission.Join, cfg.Log, cfg.Meter
	var err error
	if f.relays, err = newRelays(f, l); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the federation metrics")
	}
	f.endpoint, err = f.newEndpoint(l)
	return f, err
}

// makeParts makes the parts in their order. Each gets earlier ones, and functions for what it needs of later ones.
func (f *Federation) makeParts() (err error) {
	here := f.here
	f.peers = peering.New(peering.Config{
		Here: here, Addresses: f.cfg.Addresses, ProbeAddresses: f.cfg.ProbeAddresses, Parted: f.parted, GroupsLoaded: f.dropFormerHosts,
	})
	f.admission = peering.NewAdmission(here, f.peers, func(ctx context.Context, region [16]byte, address string) (*link.Conn, error) {
		return f.endpoint.DialJoin(ctx, region, address)
	})
	f.contact = &contact{f: f, shown: map[uint32]record.FeedPosition{}}
	f.progress = progress.New(here, f.peers)
	if f.fence, err = heal.NewFence(here, f.peers.Signed); err != nil {
		return err
	}
	f.admission.Judge = f.fence.Judge
	f.adopter = f.newAdopter()
	if f.uplinks, err = imports.New(imports.Config{
		Here: here, Peers: f.peers, Ages: f.progress.Ages, Judge: f.checkHead, Handover: f.adopter.Handover, HostedAt: f.hostedAt,
		NewLink: func(c link.LinkConfig) (*link.Link, error) { return f.endpoint.NewLink(c) },
	}); err != nil {
		return err
	}
	if f.exports, err = exports.New(exports.Config{
		Here: here, Ages: f.progress.Ages, Judge: f.checkHead, Newest: f.uplinks.NewestHead, SendOnce: f.cfg.SendOnce,
	}); err != nil {
		return err
	}
	f.healer, f.verifier = heal.New(here, f.peers, f.uplinks, f.fence), heal.NewVerifier(here, f.peers, f.uplinks)
	f.progress.BackupRevision = f.healer.BackupRevision
	f.channels, f.placements = channels.New(here, f.peers, f.progress.Ages, f.uplinks), placement.New(here, f.peers)
	f.members = membership.New(membership.Config{Here: here, Peers: f.peers, Admission: f.admission, Placements: f.placements, Ask: f.uplinks.Ask})
	f.admission.Apply = f.members.Welcome
	if f.gauges, err = newGauges(here.Meter, f); err != nil {
		return err
	}
	f.reach, err = reach.New(reach.Config{
		TakenOverAt: f.adopter.TakenOverAt,
		Here:        here, Peers: f.peers, Ages: f.progress.Ages, Probe: f.cfg.Probe, Ask: f.uplinks.Ask, Redial: f.uplinks.Redial,
		CanCommit: f.cfg.CanCommit, File: f.cfg.FrozenFile,
	})
	f.load = load.New(load.Config{
		Here: here, View: f.cfg.View, Rates: f.cfg.Rates, Reach: f.reach.Reach, Publish: f.reach.SetLoads, Ask: f.uplinks.Ask,
		File: f.cfg.LoadFile,
	})
	return err
}

// parted closes the connections of a region that is no longer a peer or has new keys, and removes its ages.
func (f *Federation) parted(region [16]byte) {
	f.progress.Ages.Forget(func(n feed.ChannelID) bool { return n.Region == region })
	f.endpoint.DropTunnels(region)
	for _, c := range f.endpoint.Conns() {
		if c.Peer().Region == region && !c.Joining() {
			c.Close(fault.New(fault.Denied, "this region is no longer a peer of %s", f.peers.Name(f.here.Identity.RegionID)))
		}
	}
}

// Addr is the address of the federation port.
func (f *Federation) Addr() net.Addr { return f.endpoint.Addr() }

// Run serves peers, and imports their channels while this node leads, until ctx ends.
func (f *Federation) Run(ctx context.Context) error {
	defer func() { _ = f.gauges.Unregister() }() // fails if the meter is already closed at shutdown
	defer f.relays.Close()
	if host := f.cfg.Host; host != nil {
		host.hosted.Store(f)
		defer host.hosted.Store(nil)
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, part := range []func(context.Context) error{
		f.servePort, f.peers.Run, f.lead, f.progress.Run, f.reach.Run, f.load.Run, f.exports.Run, f.contact.run, f.gate.Run,
	} {
		g.Go(func() error { return part(ctx) })
	}
	return g.Wait()
}

// Reach returns which regions are reached and at what cost.
func (f *Federation) Reach() *plan.Reach { return f.reach.Reach() }

// ReachChanged returns a channel that is closed when Reach changes.
func (f *Federation) ReachChanged() <-chan struct{} { return f.reach.Changed() }

// Age returns how long ago the data of another region was last known to be equal to its source. It is unknown (false) after a start until the region was heard.
func (f *Federation) Age(region [16]byte) (time.Duration, bool) {
	return f.progress.Ages.Region(region)
}

// Silence returns how long ago any channel of another region was confirmed. It is unknown (false) after a start until the region was heard.
func (f *Federation) Silence(region [16]byte) (time.Duration, bool) {
	return f.progress.Ages.Silence(region)
}

// Ages returns the ages for a read. It is called before the read; the result is called afterwards and returns the greatest age that the data of a region may have.
func (f *Federation) Ages() func(region [16]byte) (time.Duration, bool) { return f.progress.Ages.Now() }

// Progress returns the replication progress of the regions whose records a watch can show, and the positions of this node's rows at which it was read.
func (f *Federation) Progress(w progress.Watched) ([]progress.Region, record.Positions, error) {
	return f.progress.Progress(w)
}

// InRules reports whether a name or id in the rules of this region refers to a peer.
func (f *Federation) InRules(name string) bool { return f.peers.InRules(name) }

// MethodAges is the method of the node channel by which nodes get the ages of imported channels from the leader.
const MethodAges = progress.MethodAges

// MethodReach is the method of the node channel by which the leader sends the reachability of other regions to the other nodes.
const MethodReach = reach.MethodReach
