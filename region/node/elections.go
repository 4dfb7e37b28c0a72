package node

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// recentWithin is how long an election counts as recent.
const recentWithin = 10 * time.Minute

// elections remembers when leaders were elected because their predecessors were silent.
type elections struct {
	// transfer is the last term that began with a transfer of leadership.
	transfer atomic.Uint64

	mu    sync.Mutex
	term  uint64 // the last one with a known leader
	times []time.Time
}

// observe recognizes a transfer in an incoming message.
func (e *elections) observe(m *pb.Message) {
	if m.Type == pb.TimeoutNow {
		e.transfer.Store(m.Term + 1)
	} else if m.Type == pb.RequestVote && m.Hint == m.From {
		e.transfer.Store(m.Term)
	}
}

// note takes a change of the leader. The first leader that this process sees does not count.
func (e *elections) note(l Leader, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if l.Replica == 0 || l.Term <= e.term {
		return
	}
	if e.term != 0 && l.Term != e.transfer.Load() {
		e.expire(now)
		e.times = append(e.times, now)
	}
	e.term = l.Term
}

func (e *elections) expire(now time.Time) {
	e.times = slices.DeleteFunc(e.times, func(at time.Time) bool { return now.Sub(at) > recentWithin })
}

func (e *elections) recent(now time.Time) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expire(now)
	return len(e.times)
}

// RecentElections counts the elections that this node has seen in the last ten minutes, without transfers of leadership.
func (n *Node) RecentElections() int { return n.incoming.elections.recent(time.Now()) }
