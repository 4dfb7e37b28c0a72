package xds

import (
	"testing"

	"supercluster/internal/testutil/testxds"
	"supercluster/internal/testutil/wait"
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
