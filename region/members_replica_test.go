//go:build integration

package region

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/lni/dragonboat/v4/raftpb"

	"supercluster/test/testutil/wait"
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

func TestMembers_ReplicaNoticesTheLossOfTheLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: waits for several seconds of silence")
	}
	t.Parallel()
	s := newSite(t, 1)
	var busy atomic.Bool // like a leader that is always confirming reads
	var withheld atomic.Int64
	s.tune = func(r *Region) {
		r.cfg.Tuning.Sent = func(messages []raftpb.Message) {
			for i := range messages {
				if m := &messages[i]; m.Type == raftpb.Heartbeat && busy.Load() {
					m.Type = raftpb.NoOP
					withheld.Add(1)
				}
			}
		}
	}
	s.found("n1")
	cfg, token := s.newConfig("n2"), s.invite("n2", "")
	cfg.Standby, cfg.Replica, token.Standby = true, true, true
	s.must(s.useToken(cfg, token))
	s.start("n2")
	s.settle("n1", "n2:replica")
	leaderless := func() bool { return s.node("n2").Leaderless() > 0 }

	busy.Store(true)
	if wait.Until(3*time.Second, 10*time.Millisecond, leaderless) || withheld.Load() == 0 {
		t.Errorf("the replica lost a working leader: %v, after %d withheld heartbeats", leaderless(), withheld.Load())
	}
	busy.Store(false)
	s.cutPower("n1")
	s.await("the replica has no leader", leaderless)
	s.start("n1")
	s.await("the replica has a leader", func() bool { return !leaderless() })
	_, err := s.node("n2").Propose(t.Context(), putOp("a", "1"))
	s.must(err)
}
