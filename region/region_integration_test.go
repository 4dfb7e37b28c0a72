//go:build integration

package region

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

func TestCluster_EveryNodeWritesAndReads(t *testing.T) {
	t.Parallel()
	c := threeNodes(t)
	for i, name := range c.names() {
		value := string(rune('a' + i))
		c.nodes[name].put(t, "k", value)
		for _, other := range c.names() {
			if got := c.nodes[other].get(t, "k", record.LevelLinearizable); got != value {
				t.Errorf("%s wrote %q, %s read %q", name, value, other, got)
			}
		}
	}
	wait.For(t, 5*time.Second, "every node has its record and hears the others", func() bool {
		for _, m := range c.nodes {
			leaders := 0
			for _, n := range m.Nodes() {
				if !n.Alive || n.GRPC != n.Name+":8502" || n.Raft == "" || n.Replica == 0 {
					return false
				}
				if n.Leader {
					leaders++
				}
			}
			if leaders != 1 || len(m.Alive()) != 3 {
				return false
			}
		}
		return true
	})
	f := c.nodes[c.follower()]
	wait.For(t, 5*time.Second, "local reads are fresh", func() bool {
		return time.Duration(f.Freshness().AgeNanos) < 1500*time.Millisecond
	})
	ids := map[[16]byte]bool{}
	for _, m := range c.nodes {
		ids[m.Status().RegionID] = true
	}
	if len(ids) != 1 {
		t.Errorf("the nodes know %d regions", len(ids))
	}
}
