package region

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/lni/dragonboat/v4/raftpb"
)

// stalledDisk creates no files while its lock is held.
type stalledDisk struct {
	vfs.FS
	stall *sync.RWMutex
}

func (d stalledDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.stall.RLock()
	defer d.stall.RUnlock()
	return d.FS.Create(name, category)
}

// A replica that applies nothing, and then a dead one, would block these writes for good if the leader waited for it.
func TestMembers_ReplicaDoesNotDelayWrites(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.tuning = Tuning{SnapshotEvery: 20, LogTail: 1000, LogMemory: 512 << 10}
	s.found("n1")
	var stall sync.RWMutex
	var reports atomic.Int64 // of the replica's backlog
	s.tune = func(r *Region) {
		r.cfg.State.FS = stalledDisk{r.cfg.State.FS, &stall}
		r.cfg.Tuning.Sent = func(messages []raftpb.Message) {
			for _, m := range messages {
				if m.Type == raftpb.RateLimit {
					reports.Add(1)
				}
			}
		}
	}
	cfg := s.newConfig("n2")
	cfg.Standby, cfg.Replica = true, true
	token := s.invite("n2", "")
	if err := cfg.fits(token); err == nil || !strings.Contains(err.Error(), "for a voter") {
		t.Errorf("a replica with the token of a voter: %v", err)
	}
	token.Standby = true
	s.must(s.useToken(cfg, token))
	s.start("n2")
	s.settle("n1", "n2:replica")
	write := func(count int) {
		t.Helper()
		for i := range count {
			_, err := s.node("n1").Propose(t.Context(), putOp(fmt.Sprint("large", i%2), strings.Repeat("x", 32<<10)))
			s.must(err)
		}
	}
	func() {
		stall.Lock()
		defer stall.Unlock()
		write(60)
		before := reports.Load()
		s.await("reports of the backlog", func() bool { return reports.Load() > before+12 }) // Dragonboat reacts within 10
		write(10)
	}()
	s.write()() // it catches up
	s.cutPower("n2")
	write(30)
}
