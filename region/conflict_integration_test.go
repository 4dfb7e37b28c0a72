//go:build integration

package region

import (
	"fmt"
	"sync"
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// Each rejected index costs a round trip and a copy of all later entries.
func TestCluster_FormerLeaderRejectsFewIndexes(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	rejected := map[uint64]bool{}
	c := threeNodes(t, func(_ string, cfg *Config) {
		cfg.Tuning.MaxGroups = 100
		cfg.Tuning.Sent = func(messages []pb.Message) {
			mu.Lock()
			defer mu.Unlock()
			for i := range messages {
				if m := &messages[i]; m.Type == pb.ReplicateResp && m.Reject {
					rejected[m.LogIndex] = true
				}
			}
		}
	})
	leader := c.leader()
	old, follower := c.nodes[leader], c.nodes[c.follower()]
	old.put(t, "k", "before")
	c.faults.isolate(leader, c.names())
	var writers sync.WaitGroup
	ctx := within(t, time.Second)
	for range 10_000 {
		writers.Go(func() {
			if _, err := old.Propose(ctx, putOp("uncommitted", "")); err == nil {
				t.Error("a leader without a majority acknowledged a write")
			}
		})
	}
	writers.Wait()
	for i := range 150 {
		follower.put(t, "k", fmt.Sprint(i))
	}
	// The first successor knows where the logs diverge. A later one starts at the end of its own log.
	var successor string
	wait.For(t, 10*time.Second, "a new leader", func() bool {
		successor = follower.Status().Leader
		return successor != "" && successor != leader
	})
	c.stop(successor)
	c.start(successor, false)
	c.ready(successor)
	mu.Lock()
	clear(rejected)
	mu.Unlock()
	c.faults.heal()
	wait.For(t, 20*time.Second, "the former leader catches up", func() bool { return old.get(t, "k", record.LevelLocal) == "149" })
	mu.Lock()
	defer mu.Unlock()
	if len(rejected) > 10 {
		t.Errorf("%d indexes were rejected, want at most 10", len(rejected))
	}
}
