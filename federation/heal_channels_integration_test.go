//go:build integration

package federation

import (
	"slices"
	"testing"
	"time"

	"supercluster/internal/testutil/bubble"
	"supercluster/region/record"
)

// TestRestored_ChannelUnknown: the only region that has a channel which is younger than the copy is not reached while its home heals.
// There the channel ages, and verify says so, until the home makes it again.
func TestRestored_ChannelUnknown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		w.converge(15 * time.Second)
		a.offers(uint32(record.ClassConfig), "all", "app/")
		w.converge(15 * time.Second)
		copied := a.store.pin()
		a.offers(0, "late", "new/", "beta")
		a.put(config("new/1"), "new")
		a.put(instance("web/1"), "new")
		w.until(15*time.Second, "beta has it", func() bool { return b.has(a, config("new/1"), "new") && c.has(a, instance("web/1"), "new") })
		a.comesBack(copied)
		w.heal(a, c)
		a.staysFenced("beta has not responded")
		a.acceptsLoss()
		if lost := a.status().GetHealing().GetLost(); !slices.Contains(lost, "region beta was unreachable: any records of this region that only that peer had") {
			t.Errorf("lost %q", lost)
		}
		w.isolate(a, false)
		w.linked()
		w.until(30*time.Second, "beta follows the rest", func() bool {
			return b.status().GetPeers()[0].GetLink() == "up" && b.has(a, instance("web/1"), "new")
		})
		b.unoffered("late")
		old := b.age(a)
		time.Sleep(20 * time.Second)
		if age := b.age(a); age < old+19*time.Second {
			t.Errorf("what nobody brings up to date is %v old, and was %v", age, old)
		}
		b.servers[0].stop()
		b.start("n1")
		b.store.Elect("n1")
		w.until(time.Second, "beta knows the others", func() bool { return len(b.status().GetPeers()) == 2 })
		w.linked()
		w.until(20*time.Second, "beta heard of every other channel", func() bool { return b.heardOfAll(a, "late") })
		if age, known := b.fed().Age(a.id); known {
			t.Errorf("after a start, what nobody brings up to date is %v old", age)
		}
		b.unoffered("late")
		a.offers(0, "late", "new/", "beta")
		a.put(config("new/1"), "again")
		w.until(20*time.Second, "it is new again", func() bool {
			age, known := b.fed().Age(a.id)
			return known && age < 2*time.Second && b.has(a, config("new/1"), "again")
		})
		w.verify()
	})
}
