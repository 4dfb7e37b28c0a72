// Package recovery decides whether the data of this region is recent enough to replace the state of its clients, and to
// accept writes as a home.
//
// The fence covers a region that knows of its loss. The Gate also covers the time before that, when the region may have
// started empty or from an old copy, and the time after it, when its imports are still behind.
//
// Every wait for peers is bounded. Only evidence of a loss holds clients for longer, and an operator can always end that.
// All methods are safe for concurrent use.
package recovery

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/outdated"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	tick = 250 * time.Millisecond
	poll = 25 * time.Millisecond
	// maxAbsence is how long a node may be paused or without a leader before it may have missed a takeover.
	maxAbsence = 3 * time.Second
)

// Config configures a Gate.
type Config struct {
	Here  *local.Region
	Peers *peering.Registry
	Ask   func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error)
	// Judge fences the region if a head proves that it has lost data.
	Judge func(ctx context.Context, head []byte)
	// Obstacles lists what keeps a healing from finishing.
	Obstacles func(state.Reader) ([]*pb.FederationProblem, error)
	// Founder is set if this node creates the region without data.
	Founder bool
	// History returns the region's history ID. It is required for a Founder.
	History func() string
	// CanCommit reports whether the node has recently reached a majority. It may be nil.
	CanCommit func() bool
	// SecretsFollowed reports whether the secrets have followed the takeovers that were known at a system revision.
	SecretsFollowed func(revision uint64) bool
	// HostGroup makes a wiped region rejoin by itself, and guards the keys. The fields below apply only with it.
	HostGroup bool
	// Wiped is set if a Founder knows that the region has had peers, and that it never removed one.
	Wiped bool
	// OldIdentity is set if the identity is too old to assume that a region without data is new.
	OldIdentity bool
	// GroupStores reports whether this server knows from its own files that the group stores a namespace. It may be nil.
	GroupStores func(tenant, namespace uint32) bool
	// KnowsNamespaces reports whether a healing has recovered which namespaces are federated.
	KnowsNamespaces func(state.Reader) (bool, error)
}

// Gate implements outdated.Gate for one node.
type Gate struct {
	cfg  Config
	here *local.Region
	wake chan struct{}
	// loaded is closed when the first phase is known. editing serializes this node's changes to the founding record.
	loaded, editing chan struct{}

	phase      atomic.Pointer[published]
	present    atomic.Int64 // when the node last ran with a leader, by the wall clock, which also counts a suspension
	dialed     atomic.Int64 // when an unknown region first connected, or 0
	recognized atomic.Int64 // the same for one that has shown that it was a peer
	started    atomic.Pointer[record.Positions]
	followed   atomic.Uint64
	unverified atomic.Bool // the opposite of confirmed
	keysOpen   atomic.Bool // nothing suggests that the region lacks a placement

	// warned is set once Run has logged that an unknown region connects.
	warned bool
	// began is when loaded was closed, and unusedAt when Run last saw the region without data.
	began, unusedAt time.Time

	mu sync.Mutex
	// The node must consult its peers while checked is less than doubts.
	doubts, checked uint64
	// behind is set from the start of a healing until the imports have caught up after it.
	behind bool
	// confirmed is set once a peer has responded since the start or the last absence, or the data was accepted without one.
	// contradicted is set if a client had other data before that, and written if the configuration has changed.
	confirmed, contradicted, written bool
	// suspected is set while evidence against a new region waits to be stored.
	suspected bool
	// unstored are the clients that this node has failed to add to the founding record.
	unstored []uint64
	// early is what this node has heard before the first phase was known.
	early testimony
}

type published struct {
	phase   outdated.Phase
	changed chan struct{}
}

// New returns a Gate in the phase Checking.
func New(cfg Config) *Gate {
	g := &Gate{
		cfg: cfg, here: cfg.Here, doubts: 1,
		wake: make(chan struct{}, 1), loaded: make(chan struct{}), editing: make(chan struct{}, 1),
	}
	g.phase.Store(&published{outdated.Checking, make(chan struct{})})
	g.started.Store(&record.Positions{})
	g.unverified.Store(true)
	return g
}

// Phase implements outdated.Gate.
func (g *Gate) Phase() (outdated.Phase, <-chan struct{}) {
	p := g.phase.Load()
	return p.phase, p.changed
}

func (g *Gate) is(phase outdated.Phase) bool { return g.phase.Load().phase == phase }

// Unverified implements outdated.Gate.
func (g *Gate) Unverified() bool { return g.unverified.Load() }

// StartedAt implements outdated.Gate.
func (g *Gate) StartedAt() record.Positions { return *g.started.Load() }

// Followed reports that the region has followed all takeovers that it knew of at a system revision.
func (g *Gate) Followed(revision uint64) { g.followed.Store(revision) }

// Run keeps the phase up to date until ctx ends.
func (g *Gate) Run(ctx context.Context) error {
	if !lifecycle.Await(ctx, g.cfg.Peers.Known()) {
		return nil
	}
	for g.load(ctx) != nil {
		if !lifecycle.Sleep(ctx, tick) {
			return nil
		}
	}
	g.present.Store(time.Now().UnixNano())
	g.update(func() { g.began, g.unusedAt = time.Now(), time.Now() })
	close(g.loaded)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		for lifecycle.Sleep(ctx, tick) {
			g.refresh()
			lifecycle.Wake(g.wake)
		}
	})
	for {
		g.check(ctx)
		g.review(ctx)
		g.logFailure(g.rejoin(ctx))
		if !lifecycle.Await(ctx, g.wake) {
			return nil
		}
	}
}

func (g *Gate) load(ctx context.Context) error {
	at, err := g.here.Positions()
	if err != nil {
		return err
	}
	g.started.Store(&at)
	if err := g.found(ctx); err != nil {
		return err
	}
	return g.storeRecall(ctx)
}

// facts is what the store says about the region.
type facts struct {
	founding       founding
	fenced, peered bool
	// blocked is set if a healing has recovered all that it can for now.
	blocked bool
}

func (g *Gate) read() (f facts, err error) {
	err = g.here.Read(func(r state.Reader) (err error) {
		f, err = g.factsOf(r)
		return err
	})
	return f, err
}

func (g *Gate) factsOf(r state.Reader) (f facts, err error) {
	row, _, err := state.ReadFederation(r)
	if err != nil {
		return f, err
	}
	f.fenced, f.peered = row.Fence == record.FenceHealing, row.NextAlias > state.AliasSelf+1
	f.founding, _, err = g.readFounding(r)
	if err != nil || !f.fenced || !f.founding.open() {
		return f, err
	}
	obstacles, err := g.cfg.Obstacles(r)
	f.blocked = len(obstacles) > 0
	return f, err
}

func (g *Gate) absent() bool { return time.Since(time.Unix(0, g.present.Load())) > maxAbsence }

// refresh computes the phase, and reports whether the node has yet to consult its peers.
func (g *Gate) refresh() (pending bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f, err := g.read()
	if err != nil {
		return true // the store is being replaced or closed
	}
	led := g.here.Store.Leader() != "" && (g.cfg.CanCommit == nil || g.cfg.CanCommit())
	if g.absent() || f.fenced {
		g.doubts++
	}
	if g.absent() && led { // it may have been taken over meanwhile
		g.confirmed, g.written = false, false
	}
	_, known := g.cfg.Peers.HealingSince() // tokens wait for the end of Checking, and must then find the fence
	g.behind = g.behind || f.fenced && known
	if peers, _ := g.cfg.Peers.List(); len(peers) == 0 && !f.fenced {
		g.checked, g.confirmed, g.behind = g.doubts, true, false
	}
	g.contradicted = g.contradicted && !g.confirmed
	g.unverified.Store(!g.confirmed)
	g.keysOpen.Store(!g.began.IsZero() && g.checked > 0 && !f.fenced && !g.behind && !f.mayBeWiped() && !g.awaitsWitnesses(f))
	g.publish(g.phaseOf(f, led || !g.absent()))
	if led { // only now, because AwaitPeers reads the phase after this time
		g.present.Store(time.Now().UnixNano())
	}
	return g.checked < g.doubts
}

// phaseOf requires g.mu. A node without a leader cannot consult anyone, and serves what it has.
func (g *Gate) phaseOf(f facts, led bool) outdated.Phase {
	switch {
	case f.founding.open() && !f.blocked && (f.founding.Empty || g.suspected || g.behind):
		return outdated.Empty
	case g.behind:
		return outdated.Healing
	case g.began.IsZero(), g.checked < g.doubts && led:
		return outdated.Checking
	case !g.confirmed && (g.contradicted || !g.written):
		return outdated.Unconfirmed
	case f.founding.open():
		return outdated.New
	}
	return outdated.Current
}

// publish requires g.mu.
func (g *Gate) publish(phase outdated.Phase) {
	before := g.phase.Load()
	if phase == before.phase {
		return
	}
	g.phase.Store(&published{phase, make(chan struct{})})
	close(before.changed)
	if phase == outdated.Empty && !g.behind {
		g.here.Log.Error(emptySummary, "command", inviteCommand)
	}
}

// update changes fields under g.mu, and then computes the phase.
func (g *Gate) update(change func()) {
	g.mu.Lock()
	change()
	g.mu.Unlock()
	g.refresh()
}
