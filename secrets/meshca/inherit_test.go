package meshca

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

func TestInherit_RunningWorkloadsStayTrusted(t *testing.T) {
	for _, first := range []string{"the leader", "a new workload"} {
		t.Run(first, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				lost, before := newSite(t)
				old := lost.issue(before)
				s, n := newSite(t)
				s.describe(1, "dc1", &pb.MeshTrust{Sequence: uint64(time.Now().UnixMilli()) + 1, Domains: ownDomains(before.current.Load().ca)})
				if first == "the leader" {
					s.pass(n, 0)
					s.want(n, "retired active")
				}
				for _, chain := range []string{s.issue(n).Chain, old.Chain} {
					s.must(verify(chain, n.roots(), time.Now()))
				}
				s.pass(n, time.Hour)
				if roots := n.current.Load().document.GetDomains()[0].GetRoots(); len(roots) != 2 || n.Trust().Inherited[0] != old.Authority {
					t.Fatalf("%d roots are published, and %v inherited", len(roots), n.Trust().Inherited)
				}
				s.pass(n, 10*time.Minute)
				s.pass(n, time.Minute)
				s.want(n, "active")
			})
		})
	}
}
