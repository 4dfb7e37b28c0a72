package node

import (
	"context"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/regioninfo"
)

// OutageAfter is how long a region may be without a leader before that is an outage. Until then writes and linearizable reads
// wait for the next leader: an election takes less than a second, and a few on a busy machine. In an outage they are refused at
// once, so that clients try another node: this one may be cut off from the majority. A longer election timeout extends it.
const OutageAfter = regioninfo.OutageAfter

// known reports whether there is a leader.
func (c *leaderCell) known() bool { return c.lost.Load() == nil }

// leaderless is the time without a leader; 0 while there is one.
func (c *leaderCell) leaderless() time.Duration {
	at := c.lost.Load()
	if at == nil {
		return 0
	}
	return max(time.Since(*at), 1)
}

// outage reports whether there has been no leader for OutageAfter.
func (c *leaderCell) outage() bool { return c.leaderless() >= regioninfo.OutageLimit(c.timeout) }

// cause says how long there has been no leader, and which members do not answer.
func (c *leaderCell) cause() string {
	d := c.leaderless()
	unit := time.Second
	if d < unit {
		unit = time.Millisecond
	}
	text := "no leader for " + d.Round(unit).String()
	var silent []string
	if c.silent != nil {
		silent = c.silent()
	}
	switch n := len(silent); n {
	case 0:
		return text
	case 1:
		return text + ": " + silent[0] + " is not responding"
	default:
		return text + ": " + strings.Join(silent[:n-1], ", ") + " and " + silent[n-1] + " are not responding"
	}
}

const quorumHint = "a majority of the region's nodes must be running and able to reach each other"

// noWrite is the error for a write that is not in the log, without a leader.
func (c *leaderCell) noWrite() error {
	return fault.New(fault.Unavailable, "%s; nothing was changed", c.cause()).WithHint("%s; then retry", quorumHint)
}

// noRead is the error for a linearizable read without a leader.
func (c *leaderCell) noRead() error {
	return fault.New(fault.Unavailable, "%s", c.cause()).
		WithHint("%s; use read level local to read this node's copy", quorumHint)
}

// Leaderless is the time for which this node has known no leader; 0 while it knows one.
func (n *Node) Leaderless() time.Duration { return n.leader.leaderless() }

// answerTime is how long before its deadline a caller is answered, at most; for short deadlines it is a tenth of what is left. At the
// deadline itself gRPC resets the stream, and the caller would not learn the reason.
const answerTime = 100 * time.Millisecond

// answerBy is when a caller with a deadline must be answered.
func answerBy(deadline, now time.Time) time.Time {
	return deadline.Add(-min(deadline.Sub(now)/10, answerTime))
}

// The leader is probed after probeAfter checks without a message from it, and counts as lost after lostAfter. Counting
// checks instead of measuring time keeps a node that was itself paused from blaming the leader.
const (
	leaderCheck           = 250 * time.Millisecond
	probeAfter, lostAfter = 2, 8
)

// watchLeader notices the loss of the leader on a member that does not vote. Raft does not, since such a member never
// starts an election.
func (n *Node) watchLeader(ctx context.Context) {
	for silent := 0; lifecycle.Sleep(ctx, n.timeout().Extend(leaderCheck, 1.0/lostAfter)); {
		if silent++; n.incoming.heard.Swap(false) {
			silent = 0
		}
		if n.leader.setSilent(silent >= lostAfter, n.cfg.Folder.Replica()) {
			n.grouper.leaderChanged()
			n.reads.wake()
		}
		// A leader that is confirming reads sends heartbeats only to voters. Only the arrival of its response matters here.
		if leader, _ := n.leader.get(); silent >= probeAfter && leader.Replica != n.cfg.Folder.Replica() {
			_, _ = n.host.ReadIndex(shard, time.Second)
		}
	}
}
