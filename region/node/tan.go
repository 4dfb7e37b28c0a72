package node

import (
	"errors"
	"math"
	"sync"
	"syscall"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/plugin/tan"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/fault"
)

// tanFactory opens Tan, wrapped in a tanLog.
type tanFactory struct{ log *tanLog }

// Name is Tan's, since the files are.
func (tanFactory) Name() string { return tan.Factory.Name() }

// Create opens the log.
func (f tanFactory) Create(cfg config.NodeHostConfig, busy config.LogDBCallback, dirs, wals []string) (raftio.ILogDB, error) {
	cfg.Expert.FS = newAheadFS(cfg.Expert.FS)
	open := func() (raftio.ILogDB, error) { return tan.Factory.Create(cfg, busy, dirs, wals) }
	log, err := open()
	if err != nil {
		return nil, err
	}
	f.log.files = &tanFiles{db: log, open: open}
	f.log.ILogDB, f.log.dirs = f.log.files, dirs
	return f.log, nil
}

// Limits of one read of the log. Tan opens the log file for each read, which takes some 50 us.
const (
	readEntries = 256
	readBytes   = 1 << 20
)

// tanLog is Tan with two changes.
//
// SaveRaftState fills in the Raft state of an update. Dragonboat leaves it empty when it did not change, and Tan remembers
// that empty state as the last one. It then takes the next update, which only moves the commit index, for a change of term
// or vote and syncs it: two fsyncs for one write. Raft needs no durable commit index.
//
// IterateEntries reads a small part at a time. A leader reads the entries that a follower lacks in its only loop, up to 64 MiB
// at once and again for each heartbeat that the follower answers, and sends no heartbeats meanwhile. After a follower had been
// away for some seconds under load, the others elected one leader after the other and it never caught up.
type tanLog struct {
	raftio.ILogDB
	files   *tanFiles
	dirs    []string
	durable durable
	recent  recentReads
	// parting is the other one of two voters, if it was leaving when this replica started; else 0.
	parting uint64

	mu     sync.Mutex
	states map[raftio.NodeInfo]pb.State

	// fail stops this replica with an error that says what to do, where Dragonboat would panic. Nil leaves the panic, for a
	// temporary log.
	fail func(error)
}

func newTanLog(fail func(error)) *tanLog {
	return &tanLog{states: map[raftio.NodeInfo]pb.State{}, fail: fail}
}

// SaveRaftState saves updates with their Raft states filled in. The caller gets its updates back unchanged.
func (l *tanLog) SaveRaftState(updates []pb.Update, worker uint64) error {
	var filled [8]int
	restore := filled[:0]
	l.mu.Lock()
	for i := range updates {
		u := &updates[i]
		info := raftio.NodeInfo{ShardID: u.ShardID, ReplicaID: u.ReplicaID}
		if !pb.IsEmptyState(u.State) {
			l.states[info] = u.State
			continue
		}
		if last, ok := l.states[info]; ok {
			u.State = last
			restore = append(restore, i)
		}
	}
	l.mu.Unlock()
	err := l.ILogDB.SaveRaftState(updates, worker)
	for i := 0; err == nil && i < len(updates); i++ {
		l.durable.saved(&updates[i])
		l.recent.saved(&updates[i])
	}
	for _, i := range restore {
		updates[i].State = pb.State{}
	}
	l.stopOn(err, "cannot write the Raft log")
	return err
}

// stopOn stops this replica after an error of the log. It does not return then: Dragonboat's worker must not go on.
func (l *tanLog) stopOn(err error, what string) {
	if err == nil || l.fail == nil {
		return
	}
	for _, dir := range l.dirs {
		what += emptyLogs(dir)
	}
	failed := fault.Wrap(fault.Corrupt, err, "%s", what).WithHint(replaceHint)
	if errors.Is(err, syscall.ENOSPC) {
		failed = fault.Wrap(fault.Exhausted, err, "%s", what).WithHint("free up disk space, then restart the node")
	}
	l.fail(failed)
	select {}
}

// ReadRaftState reads the Raft state at a start, and remembers it for SaveRaftState.
func (l *tanLog) ReadRaftState(shard, replica, last uint64) (raftio.RaftState, error) {
	state, err := l.ILogDB.ReadRaftState(shard, replica, last)
	if err == nil && !pb.IsEmptyState(state.State) {
		state.State.Commit, err = l.commitAtStart(replica, state)
		l.mu.Lock()
		l.states[raftio.NodeInfo{ShardID: shard, ReplicaID: replica}] = state.State
		l.mu.Unlock()
	}
	return state, err
}

// commitAtStart counts the removal of the other one of two voters as committed once this log has it. The other may have committed it as a later
// leader and stopped for good, and this replica would wait for its vote forever. It is safe because this replica proposed the entry and every
// election needs its vote: no leader can lack the entry.
func (l *tanLog) commitAtStart(replica uint64, s raftio.RaftState) (uint64, error) {
	low, high := max(s.State.Commit+1, s.FirstIndex), s.FirstIndex+s.EntryCount
	if l.parting == 0 || low >= high {
		return s.State.Commit, nil
	}
	entries, _, err := l.ILogDB.IterateEntries(nil, 0, shard, replica, low, high, math.MaxUint64)
	var found durable
	if found.read(entries); found.removed == l.parting {
		return found.removal, err
	}
	return s.State.Commit, err
}

// last is the index of the last entry of a replica's log; snapshot is the index of its newest snapshot.
func (l *tanLog) last(replica, snapshot uint64) (uint64, error) {
	state, err := l.ILogDB.ReadRaftState(shard, replica, snapshot)
	if errors.Is(err, raftio.ErrNoSavedLog) {
		return snapshot, nil
	}
	return snapshot + state.EntryCount, err
}

// IterateEntries reads the first of the entries in [low, high). It gives a size over maxSize when there are more, which
// Dragonboat takes for entries that did not fit.
func (l *tanLog) IterateEntries(entries []pb.Entry, size, shard, replica, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	part, most := high, maxSize
	bounded := maxSize > 0 && maxSize < math.MaxUint64
	if bounded {
		part, most = min(high, low+readEntries), min(maxSize, readBytes)
	}
	before, start := len(entries), readStart{shard, replica, low, most}
	repeatable := bounded && before == 0 && size == 0
	var err error
	if r, found := l.recent.find(start, high); found && repeatable {
		entries, size = append(entries, r.entries...), r.size
	} else {
		entries, size, err = l.ILogDB.IterateEntries(entries, size, shard, replica, low, part, most)
		if err == nil && repeatable && len(entries) > 0 {
			l.recent.add(logRead{start, entries, size})
		}
	}
	l.stopOn(err, "cannot read the Raft log")
	l.durable.read(entries)
	if err == nil && len(entries) > before && entries[len(entries)-1].Index+1 < high {
		size = max(size, maxSize+1)
	}
	return entries, size, err
}

// RemoveNodeData forgets a replica.
func (l *tanLog) RemoveNodeData(shard, replica uint64) error {
	l.forget(shard, replica)
	return l.ILogDB.RemoveNodeData(shard, replica)
}

// ImportSnapshot replaces the log of a replica by a snapshot.
func (l *tanLog) ImportSnapshot(snapshot pb.Snapshot, replica uint64) error {
	l.forget(snapshot.ShardID, replica)
	return l.ILogDB.ImportSnapshot(snapshot, replica)
}

func (l *tanLog) forget(shard, replica uint64) {
	l.recent.replaced(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.states, raftio.NodeInfo{ShardID: shard, ReplicaID: replica})
}
