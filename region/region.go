package region

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/region/lease"
	"supercluster/region/node"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/store"
	"supercluster/region/wire"
)

// Faults decides the fate of what nodes send each other, for tests and chaos.
type Faults = wire.Faults

// Tuning changes what tests need changed.
type Tuning = node.Tuning

// Config says what a region's node is and where it keeps its data.
type Config struct {
	// Region and Node are names. Members maps names of nodes, this one included, to the host:port of their Raft
	// ports: the founders at the first start, later where to ask for the members.
	Region  string
	Node    string
	Members map[string]string
	// ID is the region's id, which it gets at its first start and must have at every later one; 0: a random one.
	ID [16]byte
	// DataDir is the folder of this node alone.
	DataDir string
	// Listen is the address to listen on for the Raft port; empty means Members[Node]. Listener is used instead when
	// it is set.
	Listen   string
	Listener net.Listener
	// GRPC and HTTP are the addresses other programs reach; they go into the node's record.
	GRPC string
	HTTP string
	// Federation is the address that other regions reach; empty when this node does not exchange with any.
	Federation string
	// Probe is the address at which other regions probe this node; empty as well.
	Probe string
	// Vault is the address of this node's Vault API, or empty if it has none.
	Vault string
	// Etcd is the URL of this node's etcd API, or empty if it has none.
	Etcd string
	// ServerTLS and ClientTLS are used together, or both nil for plain TCP.
	ServerTLS *tls.Config
	ClientTLS *tls.Config
	// NodeCAs gives the CAs of the other nodes for each connection to one; nil: those of ClientTLS.
	NodeCAs func() *x509.CertPool
	// Fingerprints gives the SHA-256 of each of those CAs, in hex, for join tokens; nil without TLS.
	Fingerprints func() []string
	// KeyID names the key of secrets.key, which a node that joins must have too; empty without one.
	KeyID string
	// CurrentKeyID, if set, replaces KeyID in new join tokens, because the key can change while the node runs.
	CurrentKeyID func() string
	// Standby has this node join without a vote. As a standby it takes the place of a voter that has been dead for TakeOverAfter; 0: never.
	Standby       bool
	TakeOverAfter time.Duration
	// Replica makes a standby a replica, which never takes over and never delays writes.
	Replica bool
	// ManualFinish keeps the feature level from rising by itself.
	ManualFinish bool
	// Bootstrap allows the first start, on an empty folder.
	Bootstrap bool
	// Refound, if set, allows it instead once it returns nil, and all members are empty. Its error says what it waits for.
	Refound func() error
	// Dev is for one node on a desk: short elections, and the first start needs no Bootstrap.
	Dev bool
	// ElectionTimeout is the setting raft.election-timeout, which extends the other timeouts. Zero means the default.
	ElectionTimeout time.Duration
	// Group is nil for an ordinary region.
	Group *GroupConfig

	Log    *slog.Logger
	Meter  metric.Meter
	Faults Faults
	Tuning Tuning
	State  StateTuning
}

// StateTuning changes of the state what tests and chaos need changed; zero values keep its own settings.
type StateTuning struct {
	FS         vfs.FS
	RingEvents int           // recent changes that are kept in memory for watches
	DiskEvery  time.Duration // how often the room of the disk is looked at; 5 s
}

// Region is one node's part of its region. It starts nothing before Run.
type Region struct {
	cfg     Config
	log     *slog.Logger
	wire    *wire.Wire
	members *Members
	leases  *lease.Keeper
	check   historyCheck
	parts   atomic.Pointer[parts] // set when Run has opened the folder
	ready   chan struct{}
	// caughtUp is closed by closeCaughtUp, with ready or before it.
	caughtUp      chan struct{}
	closeCaughtUp func()
	level         uint32                          // the feature level that this node tells; a test may play another version
	disk          func() (store.DiskState, error) // of tests
}

// parts is what exists while the node runs.
type parts struct {
	// startRevision is the data revision at which the node began its duties, or 0 if it had no state yet.
	startRevision uint64
	// restore is set once the revisions that a restore has lost cannot be issued again.
	restore atomic.Pointer[record.Restore]

	folder *node.Folder
	node   *node.Node
	store  *store.Store
	// disk is the store's DiskState; tests put another in its place.
	disk    func() (store.DiskState, error)
	history history
	// manualFinish is that of the configuration.
	manualFinish bool
	// reached is a feature level that the region has. The level never falls, and reading it is slow.
	reached atomic.Uint32
	// held is the last reason why the region was below floor.Level.
	held atomic.Pointer[fault.Error]
}

// New checks the configuration and makes a node that does not run yet.
func New(cfg Config) (*Region, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	switch {
	case cfg.Region == "":
		return nil, fault.Field("region", "a region name is required")
	case cfg.DataDir == "":
		return nil, fault.Field("data-dir", "a data directory is required")
	case cfg.Dev && len(cfg.Members) != 1:
		return nil, fault.Field("members", "a development region supports only one node")
	}
	w, err := wire.New(wire.Config{
		Region: cfg.Region, Node: cfg.Node, Members: cfg.Members, Listen: cfg.Listen, Listener: cfg.Listener,
		Server: cfg.ServerTLS, Client: cfg.ClientTLS, Roots: cfg.NodeCAs, Faults: cfg.Faults, Log: cfg.Log, Meter: cfg.Meter,
		ElectionTimeout: cfg.ElectionTimeout, Dial: cfg.Group.dial(),
	})
	if err != nil {
		return nil, err
	}
	r := &Region{cfg: cfg, log: cfg.Log, wire: w, ready: make(chan struct{}), caughtUp: make(chan struct{}), level: record.FeatureLevel}
	r.closeCaughtUp = sync.OnceFunc(func() { close(r.caughtUp) })
	r.members, r.check.r = newMembers(r), r
	r.leases = lease.New(r, cfg.Log)
	w.Handle(noderpc.Leases, r.leases.Handle)
	w.CompareHistories(&r.check)
	w.Handle(noderpc.Started, r.check.serveStarted)
	w.Handle(noderpc.Hold, r.hold)
	w.Handle(noderpc.Level, r.tellLevel)
	w.Handle(noderpc.Terms, r.check.tellTerms)
	if err := r.measure(cfg.Meter); err != nil {
		return nil, err
	}
	return r, nil
}

// hold answers the leader that is about to hand over.
func (r *Region) hold(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if p := r.parts.Load(); p != nil {
		p.node.Hold(ctx)
	}
	return nil, nil
}

// quiet asks the other nodes to hold their writes, before this one hands leadership over. One that does not answer
// only makes that slower.
func (r *Region) quiet(ctx context.Context) {
	var asked sync.WaitGroup
	for _, name := range r.wire.Reachable() {
		asked.Go(func() {
			if _, err := r.wire.Call(ctx, name, noderpc.Hold, nil); err != nil {
				r.log.Debug("a node did not pause its writes", "node", name, "error", err)
			}
		})
	}
	asked.Wait()
}

// Ready is closed when the node has caught up with its region once, and the region has floor.Level: reads and writes can be served.
func (r *Region) Ready() <-chan struct{} { return r.ready }

// Run runs the node until ctx ends or it can not go on; a leader hands leadership over before it stops. After an
// error of kind Corrupt, Unsupported or Internal the process must end.
func (r *Region) Run(ctx context.Context) error {
	defer r.leases.Stop()
	if err := r.wire.Listen(); err != nil {
		return err
	}
	// The port outlives the replica, which hands over and says goodbye through it. It answers before there is one, when a new
	// node waits for the others.
	wireCtx, closeWire := context.WithCancel(context.Background())
	defer closeWire()
	wireEnd := make(chan error, 1)
	answer := sync.OnceFunc(func() { go func() { wireEnd <- r.wire.Run(wireCtx) }() })
	p, err := r.open(ctx, func(says node.ProbeResult) {
		r.wire.AnswerProbes(func(context.Context, string) wire.ProbeAnswer {
			return wire.ProbeAnswer{Restored: says == node.ProbeRestored}
		})
		answer()
	})
	if err != nil {
		closeWire()
		answer()
		<-wireEnd
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer p.folder.Close()
	r.members.connect(p.folder.Roster())
	r.parts.Store(p)
	if id, known := p.folder.RegionID(); known {
		r.wire.AnswerProbes(r.probeAnswer(p))
		r.wire.SetRegion(id, p.hasSeen)
	}
	r.wire.Join()
	answer()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	nodeEnd := make(chan error, 1)
	dutiesEnd := make(chan error, 1)
	go func() { nodeEnd <- p.node.Run(ctx) }()
	go func() { dutiesEnd <- r.duties(ctx, p) }()
	var result error
	for wireEnd != nil || nodeEnd != nil || dutiesEnd != nil {
		var err error
		select {
		case err = <-wireEnd:
			wireEnd = nil
		case err = <-dutiesEnd:
			dutiesEnd = nil
		case err = <-nodeEnd:
			nodeEnd = nil
		}
		if result == nil {
			result = err
		}
		stop()
		if nodeEnd == nil {
			closeWire()
		}
	}
	return result
}

// open takes the data folder and makes the parts of the node. answerProbes opens the Raft port to probes before that.
func (r *Region) open(ctx context.Context, answerProbes func(node.ProbeResult)) (*parts, error) {
	folder, err := node.OpenFolder(ctx, node.FolderConfig{
		Dir: r.cfg.DataDir, Region: r.cfg.Region, Node: r.cfg.Node, Members: slices.Collect(maps.Keys(r.cfg.Members)),
		RegionID: r.cfg.ID, Bootstrap: r.cfg.Bootstrap, Refound: r.cfg.Refound, Standby: r.cfg.Standby, Dev: r.cfg.Dev, Log: r.log,
		Probe: r.probe, AnswerProbes: answerProbes, Announce: r.check.beginning.Store, ElectionTimeout: r.cfg.ElectionTimeout,
		BeforeFloor: r.refuseOlderMembers,
	})
	if err != nil {
		return nil, err
	}
	p := &parts{folder: folder, manualFinish: r.cfg.ManualFinish}
	p.store, err = store.New(store.Config{
		Dir: folder.StateDir(), Shard: 1, Replica: folder.Replica(), Restored: folder.Restored(), Log: r.log, Meter: r.cfg.Meter,
		FS: r.cfg.State.FS, RingEvents: r.cfg.State.RingEvents,
		Fatal: func(err error) { p.node.Fail(err) }, Leases: r.leases.Applied, Erased: func() { p.node.EraseLog() },
	})
	if err == nil {
		p.disk = p.store.DiskState
		if r.disk != nil {
			p.disk = r.disk
		}
		p.node, err = node.New(node.Config{
			Node: r.cfg.Node, Dev: r.cfg.Dev, Folder: folder, Transport: r.wire.Transport(), Reachable: r.wire.Reachable,
			Quiet: r.quiet, Terms: r.check.askTerms, Distant: r.cfg.Group != nil, ElectionTimeout: r.cfg.ElectionTimeout,
			Machine: p.store, Tuning: r.cfg.Tuning, Log: r.log, Meter: r.cfg.Meter,
		})
	}
	if err != nil {
		folder.Close()
		return nil, err
	}
	return p, nil
}

// StoredID gives the id of the region whose data a folder holds, 0 when it holds none yet.
func StoredID(dataDir string) ([16]byte, error) { return node.StoredRegionID(dataDir) }

// Leases renews the leases of the region.
func (r *Region) Leases() *lease.Keeper { return r.leases }

// Call asks a node, this one included, on the node channel.
func (r *Region) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	return r.wire.Call(ctx, node, method, payload)
}

// Handle answers calls of a method. Before Run only.
func (r *Region) Handle(method uint8, fn func(ctx context.Context, from string, payload []byte) ([]byte, error)) {
	r.wire.Handle(method, fn)
}

// Alive lists the nodes heard recently, this one included, by name. Nodes that are joining are left out: they take no work yet.
func (r *Region) Alive() []string {
	alive, p := r.wire.Alive(), r.parts.Load()
	if p == nil {
		return alive
	}
	return withoutJoining(alive, p.folder.Roster())
}

// SetWorking adds this node to the result of Working on the other nodes, or removes it.
func (r *Region) SetWorking(working bool) { r.wire.SetWorking(working) }

// Working is like Alive, but omits the other nodes that are starting or stopping.
func (r *Region) Working() []string { return r.wire.OnlyWorking(r.Alive()) }

func withoutJoining(names []string, list *roster.Roster) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		m := list.Named(name)
		return m == nil || m.Role == roster.Joining
	})
}

// Connected lists the other members that can be called now, and reports whether they and this node are a majority of the voters.
// A process that ends is out at once, a silent machine after wire.DeadAfter. A node that is joining is in no list and no majority.
func (r *Region) Connected() (others []string, majority bool) {
	others = r.wire.Reachable()
	p := r.parts.Load()
	if p == nil {
		return others, false
	}
	list, here := p.folder.Roster(), 0
	voters := list.Voters()
	for _, v := range voters {
		if list.Has(v.Replica) && (v.Name == r.cfg.Node || slices.Contains(others, v.Name)) {
			here++
		}
	}
	return withoutJoining(others, list), 2*here > len(voters) && p.self().Role != roster.Joining
}

// LastHeard says how long ago a node was last heard; false when never.
func (r *Region) LastHeard(node string) (time.Duration, bool) { return r.wire.LastHeard(node) }
