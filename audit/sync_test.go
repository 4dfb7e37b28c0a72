package audit

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// slowDisk runs a log whose syncs take 10 ms. synced is the contents of the file at the start of the
// last sync that has succeeded.
type slowDisk struct {
	*Log
	syncs  atomic.Int64
	synced atomic.Pointer[string]
	broken atomic.Bool
}

func newSlowDisk(t *testing.T, fileSize int64) *slowDisk {
	log, err := New(Config{Dir: t.TempDir(), Node: "n1", FileSize: fileSize, FileAge: time.Hour, MaxSize: 1 << 30, Retention: time.Hour, Buffer: 1 << 20})
	must(t, err)
	d := &slowDisk{Log: log}
	log.syncFile = func(f *os.File) error {
		d.syncs.Add(1)
		data, err := os.ReadFile(f.Name())
		if time.Sleep(10 * time.Millisecond); d.broken.Load() {
			return syscall.EIO
		}
		d.synced.Store(new(string(data)))
		return err
	}
	done := make(chan error)
	go func() { done <- log.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-done) })
	<-log.Ready()
	return d
}

func TestRecordSync_ConcurrentCallsShareASync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := newSlowDisk(t, 1<<20)
		var callers sync.WaitGroup
		for i := range 64 {
			callers.Go(func() {
				time.Sleep(time.Duration(i) * 300 * time.Microsecond) // most arrive during a sync
				name := fmt.Sprintf("secret-%02d", i)
				if err := d.RecordSync(t.Context(), put(name)); err != nil || !strings.Contains(*d.synced.Load(), name) {
					t.Errorf("%s is not on disk: %v", name, err)
				}
			})
		}
		if callers.Wait(); d.syncs.Load() > 3 {
			t.Errorf("%d syncs for 64 calls within two syncs' time", d.syncs.Load())
		}
	})
}

// With the smaller size, the sync that fails is that of a file that is being rotated.
func TestRecordSync_FailsIfTheSyncFails(t *testing.T) {
	for _, fileSize := range []int64{1 << 20, 1} {
		bubble.Test(t, func(t *testing.T) {
			d := newSlowDisk(t, fileSize)
			d.broken.Store(true)
			if err := d.RecordSync(t.Context(), put("secret")); !fault.Is(err, fault.Exhausted) {
				t.Errorf("files of %d bytes: %v", fileSize, err)
			}
			d.broken.Store(false)
			must(t, d.RecordSync(t.Context(), put("secret")))
		})
	}
}

func TestFlush_AppendsTheEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1")
		defer n.stop()
		for i := 1; i <= 3; i++ { // no time passes, so the writer pauses after the first
			name := n.record(i, i)[0]
			n.Flush()
			if !strings.Contains(string(n.contents()), name) {
				t.Errorf("%s is not in the file", name)
			}
		}
	})
}
