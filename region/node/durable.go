package node

import (
	"context"
	"slices"
	"sync"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/fault"
)

// durable knows what the log has synced, and keeps messages from telling other replicas what a power loss could take back. Dragonboat
// sends entries before it syncs them, and never syncs for the commit index alone. That is safe while members are fixed, but:
//
//   - An only voter wins a term, and commits an entry, before it has synced either. A replica without a vote would apply an entry that
//     the leader loses.
//   - A replica stops for good when it learns that its removal is committed. If the other one of two voters lost that commit index, it
//     would wait for the vote of the first forever. The same follows if a leader commits its own removal, which it does when
//     another node's proposal reaches it; so changes of members are not forwarded. For a leader that inherits the entry, see commitAtStart.
type durable struct {
	mu                 sync.Mutex
	term, last, commit uint64
	// removal is the index of the newest entry that removes a replica, removed that replica.
	removal, removed uint64
	// committed is the highest commit index that was written, synced or not.
	committed uint64
}

// loaded notes the Raft state that the log had at the start.
func (d *durable) loaded(s pb.State) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.term, d.committed = max(d.term, s.Term), max(d.committed, s.Commit)
}

// position returns the term of this replica, and an index up to which its log is committed.
func (d *durable) position() (term, committed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.term, d.committed
}

// lastIndex returns the index of the last entry that was written since the start, or else the commit index.
func (d *durable) lastIndex() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(d.last, d.committed)
}

// saved notes an update that the log has written. Tan syncs those with entries, a snapshot or a new term.
func (d *durable) saved(u *pb.Update) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.term, d.last = max(d.term, u.Term), max(d.last, u.Commit) // what is committed is in the log or its snapshot
	if pb.IsEmptySnapshot(u.Snapshot) {                         // otherwise readers still see the entries that it replaces
		d.committed = max(d.committed, u.Commit)
	}
	if n := len(u.EntriesToSave); n > 0 {
		if u.EntriesToSave[0].Index <= d.removal {
			d.removal, d.removed = 0, 0 // overwritten
		}
		d.last, d.commit = u.EntriesToSave[n-1].Index, u.Commit
		d.findRemoval(u.EntriesToSave)
	}
}

// read notes entries of an earlier start: a new leader reads all that are not committed.
func (d *durable) read(entries []pb.Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.findRemoval(entries)
}

func (d *durable) findRemoval(entries []pb.Entry) {
	for i := range entries {
		if e := &entries[i]; e.IsConfigChange() && e.Index > d.removal {
			var change pb.ConfigChange
			if change.Unmarshal(e.Cmd) == nil && change.Type == pb.RemoveNode {
				d.removal, d.removed = e.Index, change.ReplicaID
			}
		}
	}
}

// filter drops messages and lowers commit indexes, in place. Raft repeats both with its next heartbeat. It also lowers the
// hints of rejections.
func (d *durable) filter(messages []pb.Message) []pb.Message {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := 0; i < len(messages); i++ {
		switch m := &messages[i]; {
		case m.Type == pb.Replicate && m.Term > d.term, m.Type == pb.Propose && len(m.Entries) > 0 && m.Entries[0].IsConfigChange():
			messages = slices.Delete(messages, i, i+1)
			i--
		case m.Type == pb.Replicate, m.Type == pb.Heartbeat:
			m.Commit = min(m.Commit, d.last)
			if m.To == d.removed && d.commit < d.removal {
				m.Commit = min(m.Commit, d.removal-1)
			}
		case m.Type == pb.ReplicateResp && m.Reject && m.LogIndex <= m.Hint:
			// This log has another entry at the rejected index. The leader would go back by one entry for each round trip,
			// and send all later ones each time. The hint makes it continue after the entries that every leader has.
			m.Hint = min(m.Hint, d.committed)
		}
	}
	return messages
}

// guardedFactory makes the transport of a node: what it sends passes durable, what it receives passes incoming, and a snapshot
// that can not be stored stops the node with an error where Dragonboat would panic.
type guardedFactory struct {
	config.TransportFactory
	n *Node
}

// Create is called by Dragonboat when its host starts.
func (f guardedFactory) Create(cfg config.NodeHostConfig, batch raftio.MessageHandler, store raftio.ChunkHandler) raftio.ITransport {
	checked := func(b pb.MessageBatch) {
		if f.n.incoming.admit(&b) {
			b.Requests = f.n.backlog.shed(b.Requests)
			batch(b)
		}
	}
	return guardedTransport{f.TransportFactory.Create(cfg, checked, func(c pb.Chunk) bool {
		defer func() {
			if cause := recover(); cause != nil {
				f.n.Fail(fault.New(fault.Exhausted, "cannot store the region's state in %s: %v", cfg.NodeHostDir, cause).
					WithHint("free up disk space for three times the size of the state, then restart the node"))
			}
		}()
		if c.ChunkId == 0 {
			if !f.n.admitSnapshot(&c) {
				return false
			}
			f.n.received.Store(0)
		}
		f.n.received.Add(uint64(len(c.Data)))
		return store(c)
	}), f.n}
}

type guardedTransport struct {
	raftio.ITransport
	n *Node
}

// GetConnection opens a connection for batches of messages.
func (t guardedTransport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	c, err := t.ITransport.GetConnection(ctx, target)
	if err != nil {
		return nil, err
	}
	return guardedConnection{c, t.n}, nil
}

type guardedConnection struct {
	raftio.IConnection
	n *Node
}

// SendMessageBatch sends what may be sent of a batch.
func (c guardedConnection) SendMessageBatch(batch pb.MessageBatch) error {
	if batch.Requests = c.n.tan.durable.filter(batch.Requests); len(batch.Requests) == 0 {
		return nil
	}
	c.n.backlog.hide(batch.Requests, c.n.cfg.Folder)
	if sent := c.n.cfg.Tuning.Sent; sent != nil {
		sent(batch.Requests)
	}
	return c.IConnection.SendMessageBatch(batch)
}
