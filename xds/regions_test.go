package xds

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// An instance of another region serves while this region has none. For a gRPC client each step is complete once it
// has the new assignment.
func TestGRPC_FailsOverBetweenRegions(t *testing.T) {
	r := newRegistry(t)
	here, there := testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	r.Register(t, "greeter", here)
	r.Imported(t, "greeter", there)
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	only := func(want int) func() bool {
		return func() bool {
			for range 10 {
				if port, err := testxds.Call(c); err != nil || port != want {
					return false
				}
			}
			return true
		}
	}
	wait.For(t, patience, "this region alone", only(here))
	r.Deregister(t, "greeter", here)
	wait.For(t, patience, "the other region alone", only(there))
	r.Register(t, "greeter", here)
	wait.For(t, patience, "this region again", only(here))
	r.Unimported("greeter", there)
	wait.For(t, patience, "the other region is gone", only(here))
	testxds.RequireNoNacks(t, s)
}

func TestGRPC_RanksAFrozenRegionLast(t *testing.T) {
	r := newRegistry(t)
	near, far := testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	r.Peers(t, 2)
	r.ImportedFrom(t, 2, "greeter", near)
	r.ImportedFrom(t, 3, "greeter", far)
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	reaches := func(want int) func() bool {
		return func() bool {
			port, err := testxds.Call(c)
			return err == nil && port == want
		}
	}
	wait.For(t, patience, "the nearer region", reaches(near))
	reach := testxds.ReachOf(plan.StateSuspect, plan.StateUp)
	reach.Regions[0].Staleness = 1
	s.variants.applyReach(reach)
	wait.For(t, patience, "the region with current health", reaches(far))
	r.CheckedFrom(t, 3, "greeter", far, pb.Health_HEALTH_CRITICAL)
	wait.For(t, patience, "the frozen region as the last resort", reaches(near))
}
