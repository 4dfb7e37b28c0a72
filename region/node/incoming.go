package node

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/fault"
)

// incoming checks Raft messages for proof that a log has lost entries that it had synced, as when
// a disk image is put back. Dragonboat would panic, or go on with a different state.
type incoming struct {
	dir     string
	replica uint64
	durable *durable
	fail    func(error)
	log     atomic.Pointer[dragonboat.ReadonlyLogReader] // nil until the replica runs
	// heard is set by each message that only a leader sends.
	heard     atomic.Bool
	elections elections
	terms     terms
}

// watch starts the checks, with the log of the running replica.
func (in *incoming) watch(log dragonboat.ReadonlyLogReader) {
	state, _ := log.NodeState()
	in.durable.loaded(state)
	in.log.Store(&log)
}

// admit reports whether a batch may reach Dragonboat. If it proves a loss, the replica fails.
func (in *incoming) admit(batch *pb.MessageBatch) bool {
	log := in.log.Load()
	if log == nil {
		return false // the sender repeats it
	}
	for i := range batch.Requests {
		m := &batch.Requests[i]
		if m.Type == pb.Heartbeat || m.Type == pb.Replicate || m.Type == pb.ReadIndexResp {
			in.heard.Store(true)
		}
		in.elections.observe(m)
		var err error
		switch {
		case m.To != in.replica:
		case m.Type == pb.Heartbeat:
			err = in.checkHeartbeat(*log, m)
		case m.Type == pb.Replicate:
			err = in.checkEntries(*log, m)
		}
		if err != nil {
			in.fail(err)
			return false
		}
	}
	return true
}

// checkHeartbeat relies on the commit index of a heartbeat being at most the last entry that this
// replica has acknowledged, which it does only after a sync.
func (in *incoming) checkHeartbeat(log dragonboat.ReadonlyLogReader, m *pb.Message) error {
	if _, committed := in.durable.position(); m.Commit <= committed {
		return nil
	}
	if _, last := log.GetRange(); m.Commit > last {
		return fault.New(fault.Corrupt, "data directory %s is older than the state that this node acknowledged: its log ends at entry %d, but it acknowledged entry %d to the leader",
			in.dir, last, m.Commit).WithHint(OlderFolderHint)
	}
	return nil
}

// checkEntries relies on the current leader having every committed entry. Raft itself does not
// compare entries below the commit index.
func (in *incoming) checkEntries(log dragonboat.ReadonlyLogReader, m *pb.Message) error {
	term, committed := in.durable.position()
	if m.Term < term || m.LogIndex >= committed {
		return nil
	}
	index, theirs := m.LogIndex, m.LogTerm
	if n := min(uint64(len(m.Entries)), committed-m.LogIndex); n > 0 {
		index, theirs = m.Entries[n-1].Index, m.Entries[n-1].Term
	}
	own, err := log.Term(index)
	if err != nil || own == 0 { // the entry was compacted, so only the marks of its term remain
		if theirs == 0 || !slices.ContainsFunc(in.terms.update(log, committed), mark{index, theirs}.contradicts) {
			return nil
		}
	} else if own == theirs {
		return nil
	}
	return in.leaderLacks(index)
}

func (in *incoming) leaderLacks(index uint64) error {
	return fault.Wrap(fault.Corrupt, ErrOthersRolledBack, "the leader is missing entry %d, which this node has committed", index).
		WithHint("keep data directory %s, which contains writes that the other nodes have lost, and see docs/operations/runbook.md, \"Nodes have different histories\"", in.dir)
}

// ErrOthersRolledBack is the cause of a failure after which this node may have the last copy of acknowledged writes.
var ErrOthersRolledBack = errors.New("the data directories of other nodes are older than the state that they acknowledged")

// OlderFolderHint is the advice for a node whose data folder is older than what it acknowledged.
const OlderFolderHint = "if the directory was restored from a copy or disk image, recover the latest directory; otherwise " + replaceHint
