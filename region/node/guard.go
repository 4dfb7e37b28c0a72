package node

import (
	"errors"
	"io"
	"os"
	"sync/atomic"

	pb "github.com/lni/dragonboat/v4/raftpb"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
)

// guard wraps the state machine. Dragonboat panics when a state machine returns an error: guard stops the replica with the error
// instead, and blocks Dragonboat's worker until the process ends.
type guard struct {
	sm.IOnDiskStateMachine
	tan     *tanLog
	replica uint64
	fail    func(error)
	// applied counts the bytes of entries.
	applied *atomic.Int64
	// synced is called after each Sync.
	synced func()
}

// Open opens the state machine.
func (g *guard) Open(stop <-chan struct{}) (uint64, error) {
	index, err := g.IOnDiskStateMachine.Open(stop)
	if errors.Is(err, sm.ErrOpenStopped) { // the node stops before it has started, which is no failure
		return 0, err
	}
	if err == nil {
		err = g.reaches(index)
	}
	if err != nil {
		g.fail(err)
		<-stop
		return 0, sm.ErrOpenStopped
	}
	return index, nil
}

// reaches refuses a state at index that does not fit the log. If it ends before the log begins, the entries between are lost. If it ends
// behind the log, the log has lost entries that this node acknowledged, since it is written first.
func (g *guard) reaches(index uint64) error {
	snapshot, err := g.tan.GetSnapshot(shard, g.replica)
	if err != nil {
		return err
	}
	if index < snapshot.OnDiskIndex && !holdsState(snapshot) {
		return fault.New(fault.Corrupt, "the state ends at entry %d, but the Raft log starts after entry %d", index, snapshot.OnDiskIndex).
			WithHint(replaceHint)
	}
	last, err := g.tan.last(g.replica, snapshot.Index)
	if err != nil {
		return err
	}
	if index > last {
		return fault.New(fault.Corrupt, "the state ends at entry %d, but the Raft log ends at entry %d: the disk lost synced data", index, last).
			WithHint(replaceHint)
	}
	return nil
}

// emptySnapshot is more than the size of a snapshot file without a state: a header of 1 KiB, an empty table of sessions, checksums.
const emptySnapshot = 1<<10 + 64

// holdsState reports whether a snapshot was received and not yet loaded when the node stopped. Dragonboat loads it at the start, and
// empties its file afterwards.
func holdsState(snapshot pb.Snapshot) bool {
	file, err := os.Stat(snapshot.Filepath)
	return !snapshot.Dummy && err == nil && file.Size() > emptySnapshot
}

// Update applies entries.
func (g *guard) Update(entries []sm.Entry) ([]sm.Entry, error) {
	for i := range entries {
		g.applied.Add(int64(len(entries[i].Cmd)))
	}
	done, err := g.IOnDiskStateMachine.Update(entries)
	if err != nil {
		g.fail(err)
		select {} // the process ends; this replica must not go on
	}
	return done, nil
}

// PrepareSnapshot pins the state for a replica that needs all of it.
func (g *guard) PrepareSnapshot() (any, error) {
	pinned, err := g.IOnDiskStateMachine.PrepareSnapshot()
	if err != nil {
		g.fail(err)
		return nil, sm.ErrSnapshotAborted
	}
	return pinned, nil
}

// SaveSnapshot sends the pinned state. When the other replica left, or this one is told to stop, this replica goes on.
func (g *guard) SaveSnapshot(pinned any, w io.Writer, stop <-chan struct{}) error {
	err := g.IOnDiskStateMachine.SaveSnapshot(pinned, w, stop)
	switch {
	case err == nil, errors.Is(err, sm.ErrSnapshotStopped), errors.Is(err, sm.ErrSnapshotAborted), errors.Is(err, sm.ErrSnapshotStreaming):
		return err
	}
	g.fail(err)
	return sm.ErrSnapshotAborted
}

// RecoverFromSnapshot replaces the state by one that another replica sent.
func (g *guard) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	err := g.IOnDiskStateMachine.RecoverFromSnapshot(r, stop)
	if err == nil || errors.Is(err, sm.ErrSnapshotStopped) {
		return err
	}
	g.fail(err)
	<-stop
	return sm.ErrSnapshotStopped
}

// Sync makes what was applied durable.
func (g *guard) Sync() error {
	if err := g.IOnDiskStateMachine.Sync(); err != nil {
		g.fail(err)
		select {}
	}
	g.synced()
	return nil
}
