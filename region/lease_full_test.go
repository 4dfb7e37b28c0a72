//go:build full

package region

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/region/roster"
	"supercluster/test/testutil/wait"
)

// A node that gets its leases from a snapshot answers for them and expires them once it leads.
func TestLeases_AfterASnapshot(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	c := threeNodes(t, func(_ string, cfg *Config) { cfg.Tuning = Tuning{SnapshotEvery: 50, LogTail: 10} })
	away, leader := c.follower(), c.nodes[c.leader()]
	leader.must(t)
	c.stop(away)
	leader.must(t, grantOp(1, time.Hour), attachOp(1), advanceOp(5000))
	for i := range 200 {
		leader.put(t, "k", fmt.Sprint(i))
	}
	granted := time.Now()
	leader.must(t, grantOp(2, 2*time.Second), attachOp(2))
	back := c.start(away, false)
	c.ready(away)
	wait.For(t, time.Minute, "the node leads", func() bool {
		from := c.nodes[c.leader()].parts.Load()
		voters := slices.DeleteFunc(from.folder.Roster().Voters(), func(v roster.Member) bool { return v.Name != away })
		return back.Status().Leader == away || from.node.HandOverTo(t.Context(), voters) == nil && back.Status().Leader == away
	})
	leader.keeps(t, 1)
	wait.For(t, time.Minute, "the short lease expires", func() bool { return !back.hasKeyOf(t, 2) })
	if took := time.Since(granted); took < 2*time.Second {
		t.Errorf("a lease of 2 s ended after %v", took)
	}
	if back.must(t, revokeOp(1)); back.hasKeyOf(t, 1) {
		t.Error("the key outlived its lease")
	}
}
