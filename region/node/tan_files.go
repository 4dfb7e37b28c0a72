package node

import (
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// tanFiles is a Tan that can be told to start a new file. Tan removes entries from the disk only with their whole file, and starts
// a new one only after 64 MiB or when it is opened. So tanFiles closes and opens it, while no other call is in progress.
type tanFiles struct {
	mu   sync.RWMutex
	db   raftio.ILogDB
	open func() (raftio.ILogDB, error)
}

// nextFile closes the file that is being written. After an error, the log cannot be used, and all other calls block.
func (f *tanFiles) nextFile() error {
	f.mu.Lock()
	if err := f.db.Close(); err != nil {
		return err
	}
	db, err := f.open()
	if err != nil {
		return err
	}
	f.db = db
	f.mu.Unlock()
	return nil
}

// use returns the log. The caller must release the read lock.
func (f *tanFiles) use() raftio.ILogDB {
	f.mu.RLock()
	return f.db
}

func (f *tanFiles) Name() string {
	defer f.mu.RUnlock()
	return f.use().Name()
}

func (f *tanFiles) Close() error {
	defer f.mu.RUnlock()
	return f.use().Close()
}

func (f *tanFiles) BinaryFormat() uint32 {
	defer f.mu.RUnlock()
	return f.use().BinaryFormat()
}

func (f *tanFiles) ListNodeInfo() ([]raftio.NodeInfo, error) {
	defer f.mu.RUnlock()
	return f.use().ListNodeInfo()
}

func (f *tanFiles) SaveBootstrapInfo(shard, replica uint64, b pb.Bootstrap) error {
	defer f.mu.RUnlock()
	return f.use().SaveBootstrapInfo(shard, replica, b)
}

func (f *tanFiles) GetBootstrapInfo(shard, replica uint64) (pb.Bootstrap, error) {
	defer f.mu.RUnlock()
	return f.use().GetBootstrapInfo(shard, replica)
}

func (f *tanFiles) SaveRaftState(updates []pb.Update, worker uint64) error {
	defer f.mu.RUnlock()
	return f.use().SaveRaftState(updates, worker)
}

func (f *tanFiles) IterateEntries(entries []pb.Entry, size, shard, replica, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	defer f.mu.RUnlock()
	return f.use().IterateEntries(entries, size, shard, replica, low, high, maxSize)
}

func (f *tanFiles) ReadRaftState(shard, replica, last uint64) (raftio.RaftState, error) {
	defer f.mu.RUnlock()
	return f.use().ReadRaftState(shard, replica, last)
}

func (f *tanFiles) RemoveEntriesTo(shard, replica, index uint64) error {
	defer f.mu.RUnlock()
	return f.use().RemoveEntriesTo(shard, replica, index)
}

func (f *tanFiles) CompactEntriesTo(shard, replica, index uint64) (<-chan struct{}, error) {
	defer f.mu.RUnlock()
	return f.use().CompactEntriesTo(shard, replica, index)
}

func (f *tanFiles) SaveSnapshots(updates []pb.Update) error {
	defer f.mu.RUnlock()
	return f.use().SaveSnapshots(updates)
}

func (f *tanFiles) GetSnapshot(shard, replica uint64) (pb.Snapshot, error) {
	defer f.mu.RUnlock()
	return f.use().GetSnapshot(shard, replica)
}

func (f *tanFiles) RemoveNodeData(shard, replica uint64) error {
	defer f.mu.RUnlock()
	return f.use().RemoveNodeData(shard, replica)
}

func (f *tanFiles) ImportSnapshot(snapshot pb.Snapshot, replica uint64) error {
	defer f.mu.RUnlock()
	return f.use().ImportSnapshot(snapshot, replica)
}
