package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble takes its memory tables out of its cache: a load must leave room for blocks, or every lookup reads its index,
// filter and data from disk.
func TestPebbleOptions_MemTablesLeaveTheBlockCache(t *testing.T) {
	r := start(t, testConfig(vfs.NewMem()))
	o := r.pebbleOptions()
	if left := o.CacheSize - 2*int64(o.MemTableSize); left < r.cfg.BlockCacheBytes || left < 16<<20 {
		t.Errorf("a memory table that fills and one that is flushed leave %d of the block cache's %d bytes", left, r.cfg.BlockCacheBytes)
	}
}

// Go's allocator rounds anything above 8 KiB up to 9.25 KiB, which the cache does not count.
func TestPebbleOptions_CachedBlocksFitASizeClass(t *testing.T) {
	db := start(t, testConfig(vfs.NewMem())).live
	for i := range 40_000 {
		if err := db.Set(fmt.Appendf(nil, "row%06d", i), make([]byte, 100), pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Flush(); err != nil {
		t.Fatal(err)
	}
	rows, err := db.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.First(); rows.Valid(); {
		rows.Next()
	}
	if cache := db.Metrics().BlockCache; cache.Count < 500 || cache.Size/cache.Count > 8<<10 {
		t.Errorf("%d cached blocks have %d bytes", cache.Count, cache.Size)
	}
}

// Pebble reports a slow disk only where its file system watches each write, which it adds by itself only to none.
func TestPebbleOptions_SlowDisk(t *testing.T) {
	var log bytes.Buffer
	cfg := testConfig(vfs.NewMem())
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	o := s.pebbleOptions()
	if o.FS.Unwrap() != cfg.FS {
		t.Errorf("nobody watches the writes of %T", o.FS)
	}
	o.EventListener.DiskSlow(pebble.DiskSlowInfo{Path: "000007.log", OpType: vfs.OpTypeSync, Duration: 6001 * time.Millisecond})
	for _, want := range []string{"the disk is slow", "000007.log", "sync", "duration=6.001s"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("%q is not in the log: %s", want, log.String())
		}
	}
}
