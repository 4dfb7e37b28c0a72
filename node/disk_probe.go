package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/record"
)

const diskProbeEvery, diskProbeWithin = 2 * time.Second, time.Second

// diskProbe lets an idle region notice a stalled disk, so that its peers stop trusting its health. A slow probe decides
// nothing by itself. It only causes a write to the Raft log, which blocks the node if the disk really is stalled.
type diskProbe struct {
	needed   func() bool
	syncFile func() error
	writeLog func(context.Context) error
}

func newDiskProbe(e env, later *late) feature {
	return task("disk probe", diskProbe{
		needed: func() bool {
			reach := later.Reach()
			return !e.dev && reach != nil && len(reach.Regions) > 0
		},
		syncFile: func() error { return syncByte(filepath.Join(e.config.DataDir, "disk-probe")) },
		writeLog: func(ctx context.Context) error {
			read := record.TxnOp{Type: record.TxnGet, Key: region.NodeKey(e.config.Node)}
			_, err := e.region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{read}}})
			return err
		},
	}.run)
}

func (p diskProbe) run(ctx context.Context) error {
	for lifecycle.Sleep(ctx, diskProbeEvery) {
		if !p.needed() {
			continue
		}
		synced := make(chan struct{})
		go func() {
			_ = p.syncFile() // the region watches for a full disk itself
			close(synced)
		}()
		select {
		case <-synced:
		case <-time.After(diskProbeWithin):
			_ = p.writeLog(ctx) // a failure shows in CanCommit
			lifecycle.Await(ctx, synced)
		}
	}
	return nil
}

func syncByte(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte{0})
	return errors.Join(err, f.Sync(), f.Close())
}
