package federation

import (
	"context"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

// offsetOf is how far a region says that the clock of another is ahead.
func (s *site) offsetOf(o *site) (time.Duration, bool) {
	s.w.t.Helper()
	status, err := s.fed().Admin().Status(context.Background())
	if err != nil {
		s.w.t.Fatal(err)
	}
	for _, g := range status.GetReachability().GetRegions() {
		if g.GetRegion() == o.name && g.GetClockOffset() != nil {
			return g.GetClockOffset().AsDuration(), true
		}
	}
	return 0, false
}

// showsOffset waits until a region shows by how much another one's clock is ahead.
func (w *world) showsOffset(s, o *site, want time.Duration) {
	w.t.Helper()
	w.until(10*time.Second, s.name+" shows the clock of "+o.name, func() bool {
		got, known := s.offsetOf(o)
		return known && (got-want).Abs() < time.Second
	})
}

// A node whose clock is off is shown by its region, whichever node is asked.
func TestClock_OfANode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		second := a.start("n2")
		second.ahead.Store(int64(-time.Hour))
		nodes := func() []*pb.NodeClock {
			s, err := a.fed().Admin().Status(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			return s.GetReachability().GetNodes()
		}
		w.until(5*time.Second, "the leader shows it", func() bool {
			all := nodes()
			return len(all) == 1 && all[0].GetNode() == "n2" && (all[0].GetOffset().AsDuration()+time.Hour).Abs() < time.Second
		})
		a.store.Elect("n2") // whose clock the others are measured by now
		w.until(5*time.Second, "the new leader shows the other", func() bool {
			all := second.fed.reach.Message().GetNodes()
			return len(all) == 1 && all[0].GetNode() == "n1" && (all[0].GetOffset().AsDuration()-time.Hour).Abs() < time.Second
		})
	})
}
