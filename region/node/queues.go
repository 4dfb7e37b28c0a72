package node

import (
	"sync"
	"time"

	"supercluster/region/record"
)

// A grouper has two queues. Operations of clients share a log entry, so they wait in grouped: what arrives while one group is
// in flight becomes the next one.
//
// Some operations must be alone in their entry, mostly imports from another region. Waiting would make no group larger, so up to
// maxSingles small ones are proposed at the same time, from singles. A large import is part of catching up: it waits in grouped
// like any write, so that local writes have the log and the disk to themselves between two of them.
const (
	grouped = iota
	singles
	queueCount
)

const (
	// maxSingles is how many operations of singles are in flight: in a region with two others four channels are busy, and
	// the owner of a channel proposes the next operation when the one before was answered.
	maxSingles = 4
	// maxSingleBytes is half of a full batch of records, the size from which on federation makes pauses.
	maxSingleBytes = 16 << 10
)

// queue is what waits to be proposed, and the proposers that serve it. It belongs to grouper.mu.
type queue struct {
	fifo
	ready *sync.Cond // an idle proposer waits here for a group, or for the end
	busy  int        // proposers with a group in flight
}

// queueOf says where an operation waits.
func (g *grouper) queueOf(op *record.Op, size int) *queue {
	if op.Alone() && size <= maxSingleBytes {
		return &g.queues[singles]
	}
	return &g.queues[grouped]
}

// addProposers makes the queues and their proposers; maxGroups is how many groups of clients are in flight.
func (g *grouper) addProposers(maxGroups int) {
	for i, n := range [queueCount]int{grouped: maxGroups, singles: maxSingles} {
		g.queues[i].ready = sync.NewCond(&g.mu)
		g.addProposersTo(&g.queues[i], n)
	}
}

func (g *grouper) addProposersTo(q *queue, n int) {
	for range n {
		g.proposers = append(g.proposers, &proposer{g: g, queue: q, wake: make(chan struct{}, 1)})
	}
}

const (
	// distantGroups is how many more groups are in flight if a commit takes a round trip between regions. A write then waits for
	// at most a small fraction of that time before it is proposed.
	distantGroups = 62
	// distantPace, times the number of groups in flight, is the pause before the next one. Without it, the first writes of a
	// burst would take all proposers, and the rest would wait for a whole round trip. Under load, 20 groups are in flight at a
	// round trip of 80 ms, and 32 at 200 ms. Reads are paced in the same way.
	distantPace = 200 * time.Microsecond
)

// pipeline makes the grouper propose without waiting for earlier groups. It must be called before run.
func (g *grouper) pipeline() {
	g.addProposersTo(&g.queues[grouped], distantGroups)
	g.pacer = time.AfterFunc(0, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.due = true
		g.wake()
	})
}

// pace begins the pause after a group that was taken from a queue.
func (g *grouper) pace(q *queue) {
	if g.pacer != nil && q == &g.queues[grouped] {
		g.due = false
		g.pacer.Reset(time.Duration(q.busy) * distantPace)
	}
}

// canPropose reports whether a new group may be proposed. Without a leader the log would drop it. An operation that is still
// queued at its deadline is known to have done nothing, and its caller learns that.
func (g *grouper) canPropose() bool { return !g.held && g.leader.known() }

// hasGroup reports whether a proposer may take a group from a queue now.
func (g *grouper) hasGroup(q *queue) bool {
	least := 1
	if q == &g.queues[grouped] && q.busy > 0 && !g.due {
		least = g.secondGroup
	}
	return q.len() >= least && g.canPropose() && !g.windowFull()
}

// wake wakes one proposer of each queue that has a group for it. That one calls wake again when it has taken its group.
func (g *grouper) wake() {
	for i := range g.queues {
		if q := &g.queues[i]; g.hasGroup(q) {
			q.ready.Signal()
		}
	}
}

// wakeAll has every idle proposer look at its queue.
func (g *grouper) wakeAll() {
	for i := range g.queues {
		g.queues[i].ready.Broadcast()
	}
}
