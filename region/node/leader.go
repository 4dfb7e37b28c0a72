package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/roster"
)

// Leader is the leader of the Raft group as far as this node knows; Replica is 0 while there is none.
type Leader struct {
	Replica uint64
	Term    uint64
}

// leaderCell holds the leader that this node knows, and announces changes.
type leaderCell struct {
	mu      sync.Mutex
	leader  Leader
	changed chan struct{}
	// reported is the leader that Raft last named. It differs from leader while that one is silent.
	reported Leader

	// lost is since when there is no leader; nil while there is one. Every write and read loads it.
	lost atomic.Pointer[time.Time]
	// silent names the other members that do not answer this node; may be nil.
	silent func() []string
	// timeout extends the waits for the leader. It never changes.
	timeout election.Timeout
}

func newLeaderCell(silent func() []string) *leaderCell {
	c := &leaderCell{changed: make(chan struct{}), silent: silent}
	c.lose()
	return c
}

func (c *leaderCell) lose() {
	now := time.Now()
	c.lost.Store(&now)
}

// begin restarts the time without a leader, once the replica can take part in an election.
func (c *leaderCell) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.known() {
		c.lose()
	}
}

func (c *leaderCell) set(l Leader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.Term >= c.leader.Term {
		c.reported = l
		c.change(l)
	}
}

// setSilent withdraws the leader that Raft last named, or restores it. It reports whether that was a change.
func (c *leaderCell) setSilent(silent bool, self uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, before := c.reported, c.leader
	if silent && l.Replica != self {
		l.Replica = 0
	}
	c.change(l)
	return l != before
}

func (c *leaderCell) change(l Leader) {
	if l == c.leader {
		return
	}
	c.leader = l
	if l.Replica != 0 {
		c.lost.Store(nil)
	} else if c.known() {
		c.lose()
	}
	close(c.changed)
	c.changed = make(chan struct{})
}

// get gives the leader and a channel that is closed when it changes.
func (c *leaderCell) get() (Leader, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader, c.changed
}

// Leader gives the leader and a channel that is closed when it changes.
func (n *Node) Leader() (Leader, <-chan struct{}) { return n.leader.get() }

// Times of handing leadership over: all attempts, and one, which Raft gives up after about as long.
const (
	handOverTime = 1200 * time.Millisecond
	transferTime = 250 * time.Millisecond
	// quietTime is how long the leader waits for the writes that other members have in flight, and holdTime how long these
	// propose no new ones at most.
	quietTime = 100 * time.Millisecond
	holdTime  = 300 * time.Millisecond
)

// Hold proposes no write on this node until there is another leader, at most for holdTime, and waits until those in flight are
// answered. The leader asks the other members for it before it hands over: a member takes leadership only when it has applied
// all that it knows to be committed.
func (n *Node) Hold(ctx context.Context) { n.grouper.hold(ctx, n.timeout().Extend(holdTime, 1)) }

// handOver makes another member leader before this node stops, so that writes go on without an election. A member that is
// still applying entries refuses, and is asked again.
func (n *Node) handOver() { n.handOverAmong(n.successors) }

// HandOverTo makes one of the given voters the leader, while this node keeps running.
func (n *Node) HandOverTo(ctx context.Context, voters []roster.Member) error {
	err := n.useHost(ctx, "asked to take leadership", func(ctx context.Context) error {
		n.Hold(ctx)
		n.handOverAmong(func() []roster.Member { return voters })
		return nil
	})
	if leader, _ := n.leader.get(); err == nil && leader.Replica == n.cfg.Folder.Replica() {
		return fault.New(fault.Unavailable, "no other voter took leadership in time")
	}
	return err
}

func (n *Node) handOverAmong(successors func() []roster.Member) {
	if leader, _ := n.leader.get(); leader.Replica != n.cfg.Folder.Replica() {
		return
	}
	quiet, cancel := context.WithTimeout(context.Background(), n.timeout().Extend(quietTime, 0.5))
	n.cfg.Quiet(quiet)
	cancel()
	for until := time.Now().Add(n.timeout().Extend(handOverTime, 2)); time.Now().Before(until); {
		others := successors()
		for _, to := range others {
			if leader, _ := n.leader.get(); leader.Replica != n.cfg.Folder.Replica() || time.Now().After(until) {
				return
			}
			if err := n.host.RequestLeaderTransfer(shard, to.Replica); err != nil {
				n.cfg.Log.Debug("leadership transfer failed", "to", to.Name, "error", err)
			}
			if n.ledByOther(n.timeout().Extend(transferTime, 1)) {
				n.cfg.Log.Info("leadership transferred", "to", to.Name)
				return
			}
		}
		if len(others) == 0 {
			return
		}
	}
}

func (n *Node) ledByOther(within time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	self := n.cfg.Folder.Replica()
	for {
		leader, changed := n.leader.get()
		if leader.Replica != self && leader.Replica != 0 {
			return true
		}
		if !lifecycle.Await(ctx, changed) {
			return false
		}
	}
}
