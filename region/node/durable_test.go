package node

import (
	"syscall"
	"testing"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/fault"
)

func (d *durable) save(term, commit uint64, entries ...pb.Entry) {
	d.saved(&pb.Update{State: pb.State{Term: term, Commit: commit}, EntriesToSave: entries})
}

func (d *durable) tells(t *testing.T, to, commit, want uint64) {
	t.Helper()
	for _, kind := range []pb.MessageType{pb.Replicate, pb.Heartbeat} {
		if got := d.filter([]pb.Message{{Type: kind, To: to, Term: 2, Commit: commit}}); len(got) != 1 || got[0].Commit != want {
			t.Errorf("replica %d is told %v, want commit %d", to, got, want)
		}
	}
}

func TestDurable_OnlyVoter(t *testing.T) {
	var d durable
	d.save(2, 7, pb.Entry{Index: 7})
	d.tells(t, 2, 8, 7)
	d.save(2, 8, pb.Entry{Index: 8})
	d.tells(t, 2, 8, 8)
	got := d.filter([]pb.Message{
		{Type: pb.Replicate, Term: 3},
		{Type: pb.Propose, Entries: []pb.Entry{{Type: pb.ConfigChangeEntry}}},
		{Type: pb.Propose, Entries: []pb.Entry{{Key: 1}}},
	})
	if len(got) != 1 || got[0].Entries[0].Key != 1 {
		t.Errorf("sent: %v", got)
	}
}

func TestDurable_Removal(t *testing.T) {
	removal := pb.Entry{Index: 8, Type: pb.ConfigChangeEntry, Cmd: pb.MustMarshal(&pb.ConfigChange{Type: pb.RemoveNode, ReplicaID: 2})}
	var written, restarted, overwritten durable
	written.save(2, 7, removal)
	restarted.read([]pb.Entry{removal})
	for _, d := range []*durable{&written, &restarted} {
		d.save(2, 8) // not synced
		d.tells(t, 2, 8, 7)
		d.tells(t, 3, 8, 8)
		d.save(2, 8, pb.Entry{Index: 9})
		d.tells(t, 2, 8, 8)
	}
	overwritten.save(1, 7, removal)
	overwritten.save(2, 7, pb.Entry{Index: 8})
	overwritten.tells(t, 2, 8, 8)
}

// chunkSender delivers one chunk when it is created.
type chunkSender struct{ noTransport }

func (chunkSender) Create(_ config.NodeHostConfig, _ raftio.MessageHandler, take raftio.ChunkHandler) raftio.ITransport {
	take(pb.Chunk{})
	return noTransport{}
}

// Dragonboat panics with the error of the file system when it can not store a chunk.
func TestGuardedTransport_DiskFillsDuringSnapshot(t *testing.T) {
	n := &Node{failed: make(chan struct{}), incoming: incoming{durable: &durable{}}}
	n.incoming.watch(termLog{})
	guardedFactory{chunkSender{}, n}.Create(config.NodeHostConfig{}, nil, func(pb.Chunk) bool { panic(syscall.ENOSPC) })
	if !fault.Is(n.failure, fault.Exhausted) {
		t.Errorf("the node ends with %v", n.failure)
	}
}

func TestDurable_HintOfARejection(t *testing.T) {
	var d durable
	d.save(2, 7, pb.Entry{Index: 20})
	got := d.filter([]pb.Message{
		{Type: pb.ReplicateResp, Reject: true, LogIndex: 20, Hint: 20},
		{Type: pb.ReplicateResp, Reject: true, LogIndex: 21, Hint: 20},
	})
	if len(got) != 2 || got[0].Hint != 7 || got[1].Hint != 20 {
		t.Errorf("sent %v, want the hint 7 for a conflict and 20 for a missing entry", got)
	}
}
