//go:build full

package federation

import (
	"fmt"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

// TestClone_RelaysOfManyNodes: the two copies hear different regions, and what answers them there are nodes that do not lead, which
// hear of nobody. Both are written to equally fast, so that neither is ever far ahead of the other.
func TestClone_RelaysOfManyNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.region("alpha"), w.region("beta"), w.region("gamma")
		for _, s := range []*site{b, c} { // only the nodes that do not lead are known to others
			s.share([]string{s.start("n2").address})
		}
		w.mesh(a, b, c)
		for _, s := range w.regions {
			s.federate(a)
		}
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		both := []string{a.servers[0].address, fmt.Sprintf("10.0.0.%d:8302", 200+a.n)}
		a.share(both)
		w.until(20*time.Second, "the addresses are known", func() bool {
			return len(b.fed().peers.Find(a.id).Doc.GetAddresses()) == 2 && len(c.fed().peers.Find(a.id).Doc.GetAddresses()) == 2
		})
		w.converge(15 * time.Second)
		clone := w.cloneOf(a)
		clone.at(both[1])
		clone.share(both)
		w.cut(b, clone)
		w.cut(c, a)
		time.Sleep(20 * time.Second) // the links that were there before have ended: nobody hears of both
		clone.start("n1")
		clone.store.Elect("n1")
		w.until(20*time.Second, "each hears one copy", func() bool { return b.direct(a) && c.direct(a) })
		time.Sleep(10 * time.Second)
		w.until(60*time.Second, "one copy stops", func() bool {
			for _, s := range []*site{a, clone} {
				_, _ = s.store.apply(writing(putOf(instance("web/1"), s.servers[0].address)))
			}
			time.Sleep(200 * time.Millisecond)
			return (a.status().GetFence() == pb.Fence_FENCE_CLONE) != (clone.status().GetFence() == pb.Fence_FENCE_CLONE)
		})
	})
}
