package node

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// prepare runs a log of one member in a folder up to restoreIndex, and exports a snapshot; false: it came to another index or term.
func (f *Folder) prepare(ctx context.Context, cfg RestoreConfig, dir, export string) (same bool, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = panicFault(dir, cause)
		}
	}()
	host, err := dragonboat.NewNodeHost(f.offlineHost(dir))
	if err != nil {
		return false, startFault(dir, err)
	}
	if host == nil { // Dragonboat swallows some panics
		return false, fault.New(fault.Internal, "cannot open the Raft log in %s", dir)
	}
	defer host.Close()
	m := &restoredMachine{write: cfg.Write}
	const alone = 1
	group := (&Node{cfg: Config{Folder: &Folder{id: identity{Replica: alone}}}}).groupConfig()
	group.SnapshotEntries = 0 // no snapshots but the exported one
	create := func(uint64, uint64) sm.IOnDiskStateMachine { return m }
	if err := host.StartOnDiskReplica(map[uint64]string{alone: hostID(cfg.Node)}, false, create, group); err != nil {
		return false, startFault(dir, err)
	}
	if err := m.fill(ctx, host); err != nil {
		return false, err
	}
	_, term, known, err := host.GetLeaderID(shard)
	if err != nil || !known || term != restoreTerm || m.applied.Load() != restoreIndex {
		return false, nil
	}
	writing, cancel := context.WithTimeout(ctx, restoreLimit)
	defer cancel()
	index, err := host.SyncRequestSnapshot(writing, shard, dragonboat.SnapshotOption{Exported: true, ExportPath: export})
	if cause := m.failure.Load(); cause != nil {
		return false, *cause
	}
	if err != nil {
		return false, fault.Wrap(fault.Unavailable, err, "cannot write the state to a snapshot in %s", export).
			WithHint("the data disk requires free space for twice the size of the state")
	}
	return index == restoreIndex, nil
}

// restoredMachine is a state machine that ignores entries. Its snapshot is the state of the backup.
type restoredMachine struct {
	write   func(w io.Writer, applied uint64) error
	applied atomic.Uint64
	failure atomic.Pointer[error]
}

// fill proposes entries up to restoreIndex.
func (m *restoredMachine) fill(ctx context.Context, host *dragonboat.NodeHost) error {
	session := host.GetNoOPSession(shard)
	for m.applied.Load() < restoreIndex {
		attempt, cancel := context.WithTimeout(ctx, restoreEntryLimit)
		_, err := host.SyncPropose(attempt, session, []byte{0})
		cancel()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && refusalOf(err) == refusedForGood && !errors.Is(err, dragonboat.ErrTimeout) {
			return fault.Wrap(fault.Internal, err, "cannot append an entry to the temporary Raft log for the restore")
		}
		if err != nil { // its member has not elected itself yet
			if !lifecycle.Sleep(ctx, serverTick) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// Open implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) Open(<-chan struct{}) (uint64, error) { return 0, nil }

// Update implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	m.applied.Store(entries[len(entries)-1].Index)
	return entries, nil
}

// Lookup implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) Lookup(any) (any, error) { return nil, nil }

// Sync implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) Sync() error { return nil }

// PrepareSnapshot implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) PrepareSnapshot() (any, error) { return m.applied.Load(), nil }

// SaveSnapshot implements statemachine.IOnDiskStateMachine. Dragonboat panics for errors other than its own, so prepare reads the error
// from failure.
func (m *restoredMachine) SaveSnapshot(applied any, w io.Writer, _ <-chan struct{}) error {
	at, _ := applied.(uint64)
	if err := m.write(w, at); err != nil {
		m.failure.Store(&err)
		return sm.ErrSnapshotAborted
	}
	return nil
}

// RecoverFromSnapshot implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) RecoverFromSnapshot(io.Reader, <-chan struct{}) error {
	return fault.New(fault.Internal, "a restore cannot start from a snapshot")
}

// Close implements statemachine.IOnDiskStateMachine.
func (m *restoredMachine) Close() error { return nil }

// noTransport is the transport of a log with one member.
type noTransport struct{}

// Create gives the transport.
func (noTransport) Create(config.NodeHostConfig, raftio.MessageHandler, raftio.ChunkHandler) raftio.ITransport {
	return noTransport{}
}

// Validate takes every name.
func (noTransport) Validate(string) bool { return true }

// Name names it in logs.
func (noTransport) Name() string { return "none" }

// Start has nothing to do.
func (noTransport) Start() error { return nil }

// Close has nothing to do.
func (noTransport) Close() error { return nil }

// GetConnection finds nobody.
func (noTransport) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return noConnection{}, errNobody
}

// GetSnapshotConnection finds nobody.
func (noTransport) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return noConnection{}, errNobody
}

var errNobody = fault.New(fault.Unavailable, "a single-member Raft log has no other members to connect to")

// noConnection is returned with an error.
type noConnection struct{}

// Close has nothing to do.
func (noConnection) Close() {}

// SendMessageBatch sends nothing.
func (noConnection) SendMessageBatch(pb.MessageBatch) error { return errNobody }

// SendChunk sends nothing.
func (noConnection) SendChunk(pb.Chunk) error { return errNobody }
