package retirement

import (
	"testing"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCheckUnproved(t *testing.T) {
	for _, c := range []struct{ force, dryRun bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		j := job{result: &pb.MoveProgress{}}
		j.Force, j.DryRun = c.force, c.dryRun
		for range 2 { // once for each namespace
			err := j.checkUnproved("us")
			if !c.force && !c.dryRun {
				if !fault.Is(err, fault.Conflict) {
					t.Errorf("%+v: got %v, want a conflict", c, err)
				}
			} else if err != nil || len(j.result.GetWarnings()) != 1 || j.result.GetRequiresForce() == c.force {
				t.Errorf("%+v: got %v and %v", c, err, j.result)
			}
		}
	}
}
