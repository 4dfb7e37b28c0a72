//go:build integration

package federation

import (
	"strings"
	"testing"
	"time"

	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
)

func TestReach_LossOfARegion(t *testing.T) {
	for _, how := range []string{"killed", "black hole"} {
		t.Run(how, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 80*time.Millisecond)
				defer w.close()
				a, b, c := w.three()
				w.converge(10 * time.Second)
				w.settled()
				if how == "killed" {
					b.servers[0].stop()
				} else {
					w.isolate(b, true)
				}
				began := time.Now()
				w.becomes(3*time.Second, b, plan.StateSuspect, a, c)
				w.becomes(6*time.Second, b, plan.StateAway, a, c)
				took := time.Since(began)
				if took > 6*time.Second || took < 4*time.Second {
					t.Errorf("away everywhere after %v, want 4 to 6 s", took)
				}
				if how == "black hole" {
					if w.becomes(time.Second, a, plan.StateUp, b); !b.fed().Reach().Island {
						t.Errorf("the region that is cut off is no island: %+v", b.fed().Reach())
					}
					w.isolate(b, false)
				} else {
					b.servers[0].run()
				}
				took = w.becomes(60*time.Second, b, plan.StateUp, a, c)
				w.until(10*time.Second, "no island", func() bool { return !b.fed().Reach().Island })
				t.Logf("up again after %v", took)
			})
		})
	}
}

// Two regions that are cut from each other only: each is away there, and up for the third, which brings its records.
func TestReach_CutPair(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(10 * time.Second)
		w.settled()
		w.cut(a, b)
		w.becomes(7*time.Second, b, plan.StateAway, a)
		w.becomes(3*time.Second, a, plan.StateAway, b)
		time.Sleep(20 * time.Second)
		w.becomes(0, a, plan.StateUp, c)
		w.becomes(0, b, plan.StateUp, c)
		if g := reached(a.fed(), b); !strings.Contains(g.Why, "through other regions") || a.fed().Reach().Island {
			t.Errorf("%+v", g)
		}
		w.heal(a, b)
		w.settled()
	})
}

// The probe listener of a region is closed to one other, which hears from a third that it is open: it stays where it is.
func TestReach_ProbesClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(10 * time.Second)
		w.settled()
		w.closeProbes(a, b, true)
		time.Sleep(30 * time.Second)
		w.becomes(0, b, plan.StateSuspect, a)
		if g := reached(a.fed(), b); !strings.Contains(g.Why, `responds to region "gamma"`) {
			t.Errorf("why: %q", g.Why)
		}
		w.closeProbes(c, b, true) // now it is closed to all
		w.becomes(6*time.Second, b, plan.StateAway, a, c)
		w.closeProbes(a, b, false)
		w.closeProbes(c, b, false)
		w.settled()
	})
}

// All nodes of a region plan alike, and a new leader goes on from what the last one knew.
func TestReach_Nodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, _ := w.three()
		second := a.start("n2")
		w.converge(10 * time.Second)
		w.settled()
		same := func() bool {
			x, y := a.servers[0].fed.Reach(), second.fed.Reach()
			if x.Island != y.Island || len(x.Regions) != len(y.Regions) {
				return false
			}
			for i := range x.Regions {
				if x.Regions[i] != y.Regions[i] {
					return false
				}
			}
			return true
		}
		w.until(2*time.Second, "both nodes know the same", same)
		w.isolate(b, true)
		w.until(6*time.Second, "both nodes know that it is away", func() bool { return reached(second.fed, b).State == plan.StateAway && same() })
		fell := reached(second.fed, b)
		a.store.Elect("n2")
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			if reached(second.fed, b).State != fell.State {
				t.Fatal("the new leader forgot that the region is away")
			}
		}
		w.isolate(b, false)
		w.until(15*time.Second, "it is up on both", func() bool { return reached(second.fed, b).State == plan.StateUp && same() })
	})
}
