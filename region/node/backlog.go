package node

import (
	"slices"
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/election"
	"supercluster/region/roster"
)

// backlogValid is how long a report of a full log counts. Dragonboat repeats it after each election timeout.
const backlogValid = 5 * time.Second

// backlog keeps a slow member with the role replica from delaying writes.
//
// Every member tells the leader when its unapplied entries exceed maxLogMemory, and Dragonboat then rejects all proposals.
// A replica hides that, and bounds its memory by dropping further entries instead. Raft sends them again, or a snapshot.
type backlog struct {
	fullAt  atomic.Pointer[time.Time]
	timeout election.Timeout
}

// hide changes the messages that this node sends.
func (b *backlog) hide(messages []pb.Message, folder *Folder) {
	for i := range messages {
		m := &messages[i]
		if m.Type != pb.RateLimit {
			continue
		}
		var fullAt *time.Time
		if m.Hint > 0 && mayLag(folder.Roster().Replica(m.From)) {
			now := time.Now()
			m.Hint, fullAt = 0, &now
		}
		b.fullAt.Store(fullAt)
	}
}

// mayLag reports whether a member is a replica or may become one. The roster distinguishes a replica from a standby only
// after it has caught up.
func mayLag(m *roster.Member) bool {
	return m != nil && (m.Role == roster.Standby && m.AsReplica || m.Role == roster.Joining && m.AsStandby)
}

// shed filters the messages that this node receives, in place.
func (b *backlog) shed(messages []pb.Message) []pb.Message {
	if at := b.fullAt.Load(); at == nil || time.Since(*at) > b.timeout.Extend(backlogValid, 2) {
		return messages
	}
	return slices.DeleteFunc(messages, func(m pb.Message) bool { return m.Type == pb.Replicate })
}
