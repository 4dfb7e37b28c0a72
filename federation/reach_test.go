package federation

import (
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
)

// reached tells what a node thinks of a region.
func reached(f *Federation, s *site) plan.RegionReach {
	for _, g := range f.Reach().Regions {
		if g.ID == s.id {
			return g
		}
	}
	return plan.RegionReach{}
}

// settled waits until every region takes every other for up and knows what it costs.
func (w *world) settled() {
	w.t.Helper()
	w.until(20*time.Second, "all regions are up", func() bool {
		for _, s := range w.regions {
			for _, o := range w.regions {
				if g := reached(s.fed(), o); s != o && (g.State != plan.StateUp || g.Cost < 0 || g.Why != "") {
					return false
				}
			}
		}
		return true
	})
}

// becomes waits until a region is thought of in a way by all of some.
func (w *world) becomes(within time.Duration, of *site, state plan.State, by ...*site) time.Duration {
	w.t.Helper()
	return w.until(within, of.name+" is "+state.String(), func() bool {
		for _, s := range by {
			if reached(s.fed(), of).State != state {
				return false
			}
		}
		return true
	})
}

// One direction only is lost: nothing gets there and back.
func TestReach_OneWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(10 * time.Second)
		w.settled()
		w.oneWay(a, b, true)
		w.becomes(7*time.Second, b, plan.StateAway, a)
		w.becomes(7*time.Second, a, plan.StateAway, b)
		w.becomes(0, b, plan.StateUp, c)
		w.becomes(0, a, plan.StateUp, c)
	})
}

// With two regions nobody can say which of them is cut off: both keep the other.
func TestReach_TwoRegions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		w.settled()
		b.servers[0].stop()
		time.Sleep(30 * time.Second)
		if r := a.fed().Reach(); !r.Island || reached(a.fed(), b).State == plan.StateAway {
			t.Errorf("%+v", r)
		}
	})
}

// A cost that is set is on every node, survives a leader, and ends.
func TestSetCost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, _ := w.three()
		second := a.start("n2")
		w.converge(10 * time.Second)
		w.settled()
		measured := reached(a.fed(), b).Cost
		if measured != 40*time.Millisecond {
			t.Errorf("measured %v, want 40 ms", measured)
		}
		cost := 3 * time.Millisecond
		if all, err := second.fed.Admin().SetCost(t.Context(), "beta", &cost, record.Writer{}); err != nil || len(all) != 1 {
			t.Fatalf("%v, %v", all, err)
		}
		w.until(2*time.Second, "the cost is everywhere", func() bool { return reached(a.fed(), b).Cost == cost && reached(second.fed, b).Cost == cost })
		if _, err := a.fed().Admin().SetCost(t.Context(), "alpha", &cost, record.Writer{}); err == nil {
			t.Error("a cost to itself was set")
		}
		if _, err := a.fed().Admin().SetCost(t.Context(), "nobody", &cost, record.Writer{}); err == nil {
			t.Error("a cost to nobody was set")
		}
		if all, err := a.fed().Admin().SetCost(t.Context(), "beta", nil, record.Writer{}); err != nil || len(all) != 0 {
			t.Fatalf("%v, %v", all, err)
		}
		w.until(2*time.Second, "the cost is measured again", func() bool { return reached(second.fed, b).Cost == measured })
	})
}

// Who changes a part of the region's document undoes nothing of what another node changed since it was read, and each is
// recorded.
func TestChangeSelf_Meanwhile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		second := a.start("n2")
		w.converge(10 * time.Second)
		cost, tries := time.Millisecond, 0
		_, err := a.fed().peers.ChangeSelf(t.Context(), record.Writer{Actor: "ada"}, func(doc *pb.Region) error {
			if tries++; tries == 1 {
				if _, err := second.fed.Admin().SetCost(t.Context(), b.name, &cost, record.Writer{Actor: "bob"}); err != nil {
					return err
				}
				if _, err := second.fed.Admin().SetCost(t.Context(), c.name, &cost, record.Writer{Actor: "eve"}); err != nil {
					return err
				}
			}
			doc.Name = "alef"
			return nil
		})
		doc, at, err2 := a.fed().peers.StoredSelf()
		if err != nil || err2 != nil || tries != 2 || doc.GetName() != "alef" || len(doc.GetCosts()) != 2 {
			t.Fatalf("after %d tries: %v: %v, %v", tries, doc, err, err2)
		}
		for i, want := range []string{"ada", "eve", "bob"} {
			if actor, err := state.ActorOf(a.store.pin(), record.ShardSystem, at-uint64(i)); err != nil || actor != want {
				t.Errorf("the change before %d others is by %q, not %q: %v", i, actor, want, err)
			}
		}
		if _, err := second.fed.Admin().Rename(t.Context(), "beth", record.Writer{Actor: "eve"}); err != nil {
			t.Fatal(err)
		}
		if doc, _, err := a.fed().peers.StoredSelf(); err != nil || doc.GetName() != "beth" || len(doc.GetCosts()) != 2 || !slices.Contains(doc.GetAliases(), "alef") {
			t.Errorf("%v: %v", doc, err)
		}
		_, err = a.fed().peers.ChangeSelf(t.Context(), record.Writer{}, func(doc *pb.Region) error { // others are always faster
			cost += time.Millisecond
			_, err := second.fed.Admin().SetCost(t.Context(), b.name, &cost, record.Writer{})
			doc.Name = "daleth"
			return err
		})
		if fault.KindOf(err) != fault.Conflict {
			t.Errorf("who is never the fastest: %v", err)
		}
	})
}
