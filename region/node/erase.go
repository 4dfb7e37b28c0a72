package node

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// eraseDelay is the length of both steps of erasing entries. The first collects further requests, so that the log starts few new
// files. The second lets other replicas catch up, because one that lacks a removed entry needs the whole state.
const eraseDelay = 2 * time.Minute

// erasingName is an empty file in the data directory. It exists while the log may have entries to erase.
const erasingName = "erasing"

// erasure is the state of the requests to erase entries.
type erasure struct {
	mu   sync.Mutex
	wake chan struct{} // has a value while a request waits
}

func (n *Node) erasingFile() string { return filepath.Join(n.cfg.Folder.dir, erasingName) }

// EraseLog has all entries so far removed from the disk within minutes, even if the node restarts meanwhile. It does not wait.
func (n *Node) EraseLog() {
	n.erasure.mu.Lock()
	defer n.erasure.mu.Unlock()
	select {
	case n.erasure.wake <- struct{}{}:
		if err := os.WriteFile(n.erasingFile(), nil, 0o600); err != nil {
			n.cfg.Log.Warn("a restart in the next minutes would leave a destroyed secret in the Raft log", "error", err)
		}
	default:
	}
}

// eraseOnRequest runs until ctx ends.
func (n *Node) eraseOnRequest(ctx context.Context) {
	if _, err := os.Stat(n.erasingFile()); err == nil {
		n.EraseLog()
	}
	delay := cmp.Or(n.cfg.Tuning.EraseDelay, eraseDelay)
	for lifecycle.Await(ctx, n.erasure.wake) && lifecycle.Sleep(ctx, delay) {
		select {
		case <-n.erasure.wake: // the file that is closed next has these entries too
		default:
		}
		if err := n.tan.files.nextFile(); err != nil {
			n.Fail(folderFault(n.cfg.Folder.RaftDir(), err))
			return
		}
		last := n.tan.durable.lastIndex()
		for lifecycle.Sleep(ctx, delay) {
			err := n.removeEntries(ctx, last)
			if err == nil {
				n.erased()
				break
			}
			if ctx.Err() == nil {
				n.cfg.Log.Warn("cannot remove a destroyed secret from the Raft log yet; retrying", "error", err)
			}
		}
	}
}

// removeEntries removes the entries up to an index. Tan deletes a file once later files have an entry, a Raft state and a
// snapshot, so an idle region needs one more entry first.
func (n *Node) removeEntries(ctx context.Context, last uint64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if _, err := n.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem}}); err != nil {
		return err
	}
	_, err := n.host.SyncRequestSnapshot(ctx, shard, dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: last})
	return err
}

// erased removes the file that records the requests, unless another one waits.
func (n *Node) erased() {
	n.erasure.mu.Lock()
	defer n.erasure.mu.Unlock()
	if len(n.erasure.wake) > 0 {
		return
	}
	if err := os.Remove(n.erasingFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.cfg.Log.Warn("cannot remove a file", "error", err)
	}
}
