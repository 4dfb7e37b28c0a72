package reach

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/federation/liveness"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/progress"
	"supercluster/federation/rpc"
	"supercluster/internal/base/election"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/registry/plan"
)

// MethodReach is the method of the node channel by which the leader sends its state to the other nodes, so that all of them plan endpoints alike.
const MethodReach = noderpc.Reach

// spreadEvery is how often the leader does so without a change.
const spreadEvery = 500 * time.Millisecond

// judgeEvery is how often the leader evaluates the state of each region.
const judgeEvery = 100 * time.Millisecond

// Config is what a Monitor needs.
type Config struct {
	Here  *local.Region
	Peers *peering.Registry
	Ages  *progress.Ages
	// Probe connects to a probe listener of another region and returns the round trip. If it is nil, only feeds and links show which regions are up.
	Probe func(ctx context.Context, address string) (roundTrip time.Duration, err error)
	// CanCommit reports whether writes on this node can commit. If it is nil, a linearizable read decides.
	CanCommit func() bool
	// File is where this node keeps the frozen regions. It may be empty.
	File string
	// TakenOverAt returns when a region was last taken over, or the zero time. It may be nil.
	TakenOverAt func(region [16]byte) (time.Time, error)
	// Ask calls a region on this node's link to it. Redial tries to connect at once if that link is down.
	Ask    func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error)
	Redial func(region [16]byte)
}

// Monitor knows which other regions this one reaches. The leader probes them and evaluates the results; the other nodes show the state that it sent,
// and continue from it when they become the leader.
type Monitor struct {
	cfg     Config
	here    *local.Region
	now     atomic.Pointer[plan.Reach]
	metrics *metrics
	saved   frozenRanks // the content of Config.File

	mu       sync.Mutex
	machine  *liveness.Machine
	judged   *plan.Reach         // now without its loads
	failures map[[16]byte]string // error of the last probe of a region; empty if it succeeded
	clocks   clocks
	lost     [][16]byte
	moved    chan struct{} // closed and replaced when Reach changes
}

// New returns a Monitor that knows only the regions in Config.File.
func New(cfg Config) (*Monitor, error) {
	r := &Monitor{cfg: cfg, here: cfg.Here, machine: liveness.New(), failures: map[[16]byte]string{}, clocks: newClocks(), moved: make(chan struct{})}
	r.restore()
	r.judged = r.machine.Reach()
	r.now.Store(r.judged)
	var err error
	r.metrics, err = newMetrics(cfg.Here.Meter, r)
	return r, err
}

// Run sends the state to the other nodes of the region whenever this node leads, until ctx ends.
func (r *Monitor) Run(ctx context.Context) error {
	defer r.metrics.stop()
	var saving sync.WaitGroup
	defer saving.Wait()
	saving.Go(func() { r.keepSaved(ctx) })
	return r.spread(ctx)
}

// Reach returns which regions are reached and at what cost. All nodes of the region have the same one, apart from the transport time.
func (r *Monitor) Reach() *plan.Reach { return r.now.Load() }

// Changed returns a channel that is closed when Reach changes.
func (r *Monitor) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.moved
}

// stamp returns this node's monotonic time.
func (r *Monitor) stamp() time.Duration { return time.Duration(r.cfg.Ages.Stamp()) }

// Lead probes and evaluates all peers until ctx ends. Only the leader calls it.
func (r *Monitor) Lead(ctx context.Context) error {
	if !lifecycle.Await(ctx, r.cfg.Peers.Known()) { // an empty list would drop the restored regions
		return nil
	}
	var all sync.WaitGroup
	defer all.Wait()
	ends := map[[16]byte]context.CancelFunc{}
	defer func() {
		for _, end := range ends {
			end()
		}
	}()
	for {
		peers, changed := r.cfg.Peers.Locations()
		r.watch(ctx, peers, ends, &all)
		for again := true; again; {
			r.judge(ctx)
			select {
			case <-changed:
				again = false
			case <-time.After(judgeEvery):
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// watch starts probing new peers and stops probing removed ones.
func (r *Monitor) watch(ctx context.Context, peers []*peering.Peer, ends map[[16]byte]context.CancelFunc, all *sync.WaitGroup) {
	now := map[[16]byte]bool{}
	for _, p := range peers {
		now[p.ID] = true
		if ends[p.ID] == nil {
			one, end := context.WithCancel(ctx)
			ends[p.ID] = end
			all.Go(func() { r.probe(one, p.ID) })
			all.Go(func() { r.ask(one, p.ID) })
		}
	}
	for id, end := range ends {
		if !now[id] {
			end()
			delete(ends, id)
		}
	}
}

// judge evaluates the state of every region by now.
func (r *Monitor) judge(ctx context.Context) {
	peers, _ := r.cfg.Peers.Locations()
	costs := r.cfg.Peers.Costs()
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return // this node no longer leads
	}
	all := make([]liveness.Peer, 0, len(peers))
	for _, p := range peers {
		one := liveness.Peer{ID: p.ID, Name: r.cfg.Peers.Name(p.ID), Cost: -1}
		if c, set := costs[p.ID]; set {
			one.Cost = c
		}
		all = append(all, one)
	}
	now := r.stamp()
	r.machine.SetPeers(now, all)
	for _, p := range peers {
		at, heard := r.cfg.Ages.Newest(p.ID)
		if endpoints, imported := r.cfg.Ages.NewestEndpoints(p.ID); heard && imported {
			r.machine.FedHealth(p.ID, at, endpoints)
		} else if heard {
			r.machine.Fed(p.ID, at)
		}
	}
	r.publish(r.machine.Step(now), true)
}

// publish replaces Reach if it has changed, and logs the change if this node leads. The caller holds the lock.
func (r *Monitor) publish(next *plan.Reach, leads bool) {
	last := r.judged
	if next == last {
		return
	}
	r.judged = next
	r.show(r.now.Load().Loads)
	if leads {
		r.tell(last, next)
	}
}

// SetLoads replaces the loads in Reach.
func (r *Monitor) SetLoads(loads plan.Loads) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.show(loads)
}

func (r *Monitor) show(loads plan.Loads) {
	next := *r.judged
	next.Regions, next.Loads = r.withLost(), loads
	r.now.Store(&next)
	close(r.moved)
	r.moved = make(chan struct{})
}

// tell logs and counts the changes between two states.
func (r *Monitor) tell(last, next *plan.Reach) {
	if next.Island != last.Island {
		if next.Island {
			r.here.Log.Warn("all other regions are unreachable: keeping the local copies of their data unchanged")
		} else {
			r.here.Log.Info("other regions are reachable again")
		}
	}
	was := map[[16]byte]plan.RegionReach{}
	for _, g := range last.Regions {
		was[g.ID] = g
	}
	for _, g := range next.Regions {
		before, known := was[g.ID]
		if !known {
			r.metrics.met(g.Region)
		}
		if g.Label() == before.Label() {
			continue
		}
		r.metrics.turned(g.Region, g.Label())
		switch g.State {
		case plan.StateUp:
			r.here.Log.Info("a region is up", "region", g.Region)
		default:
			r.here.Log.Warn("a region is "+g.Label(), "region", g.Region, "why", g.Why)
		}
	}
}

// spread sends the state to the other nodes while this one leads: after each change, and every spreadEvery.
func (r *Monitor) spread(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := r.Changed()
		r.findLost()
		if leads, _ := r.here.Store.Leads(); leads {
			r.tellNodes(ctx)
		}
		select {
		case <-changed:
		case <-time.After(spreadEvery):
		case <-ctx.Done():
		}
	}
	return nil
}

func (r *Monitor) tellNodes(ctx context.Context) {
	payload, err := local.Encode(r.Message())
	if err != nil {
		return
	}
	var all sync.WaitGroup
	defer all.Wait()
	for _, node := range r.here.Store.Alive() {
		if node == r.here.Node {
			continue
		}
		all.Go(func() {
			call, cancel := context.WithTimeout(ctx, election.Of(r.here.Store).Extend(spreadEvery, 0.25))
			defer cancel()
			asked := r.here.Now()
			answer, err := r.here.Store.Call(call, node, MethodReach, payload) // after an error the next round sends it again
			if err == nil {
				r.note(func() { r.clocks.ofNode(node, asked, r.here.Now(), answer) })
			}
		})
	}
}

// Told applies the state that the leader sent, and returns this node's clock.
func (r *Monitor) Told(payload []byte) ([]byte, error) {
	told, err := decodeReachability(payload)
	if err != nil {
		return nil, err
	}
	if leads, _ := r.here.Store.Leads(); leads {
		return nil, nil // a message of the previous leader
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures, r.clocks = told.failures, told.clocks
	r.publish(r.machine.Restore(r.stamp(), told.picture), false)
	return encodeClock(r.here.Now()), nil
}
