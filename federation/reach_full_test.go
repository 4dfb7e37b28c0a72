//go:build full

package federation

import (
	"testing"
	"time"

	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
)

// A region that is cut from all others demotes nobody, and its records stay.
func TestReach_Island(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(10 * time.Second)
		w.settled()
		w.isolate(a, true)
		turned, settled := 0, time.Duration(0)
		for began := time.Now(); time.Since(began) < time.Minute; {
			changed := a.fed().ReachChanged()
			select {
			case <-changed:
				turned++
				settled = time.Since(began)
			case <-time.After(time.Second):
			}
			for _, o := range []*site{b, c} {
				if reached(a.fed(), o).State == plan.StateAway {
					t.Fatalf("the island demoted %s", o.name)
				}
			}
		}
		// Of each region three signs end, in any order: feed, probe listener and link. Then it is an island, and both freeze at once.
		if !a.fed().Reach().Island || turned > 2*3+2 || settled > 9*time.Second {
			t.Errorf("island %v, %d changes, the last after %v", a.fed().Reach().Island, turned, settled)
		}
		if x, y := reached(a.fed(), b), reached(a.fed(), c); !x.Frozen() || x.Staleness != y.Staleness {
			t.Errorf("the peers did not freeze together: %+v, %+v", x, y)
		}
		s, err := a.fed().Admin().Status(t.Context())
		if err != nil || !s.GetReachability().GetIsland() || s.GetReachability().GetFor().AsDuration() < 50*time.Second {
			t.Errorf("status %v, %v", s.GetReachability(), err)
		}
		w.isolate(a, false)
		w.until(10*time.Second, "no island", func() bool { return !a.fed().Reach().Island })
		w.settled()
	})
}
