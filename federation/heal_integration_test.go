//go:build integration

package federation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func TestRestored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c, before := w.restored()
		defer b.forward(a)()
		defer c.forward(a)()
		lost, ended, err := a.fed().Homes().Incarnation(t.Context())
		if err != nil || lost != 1 {
			t.Fatalf("incarnation %d before it healed: %v", lost, err)
		}
		w.isolate(a, false)
		w.until(20*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		<-ended
		if next, _, err := a.fed().Homes().Incarnation(t.Context()); err != nil || next != 2 {
			t.Errorf("incarnation %d after it healed: %v", next, err)
		}
		w.converge(20 * time.Second)
		if got := a.shown(a); !maps.Equal(got, before) {
			t.Errorf("after healing there are %d records, before there were %d", len(got), len(before))
		}
		st := a.status()
		h := st.GetHealing()
		if !onlyKeysLost(h.GetLost()) || h.GetSeenRevision() <= h.GetRevision() {
			t.Errorf("lost %q, from revision %d of %d", h.GetLost(), h.GetRevision(), h.GetSeenRevision())
		}
		if st.GetFence() != pb.Fence_FENCE_NONE || st.GetIncarnation() != 2 || st.GetFenceReason() == "" || h.GetRestored() != 118 || h.GetKept() != 0 || len(h.GetUnreachable()) > 0 {
			t.Errorf("status %v", st)
		}
		a.put(config("app0"), "after")
		w.converge(5 * time.Second)
		w.linked()
		w.verify()
	})
}

// TestRestored_Kept: what was changed after the restore and before the fence is kept, and named.
func TestRestored_Kept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c, before := w.restored()
		defer b.forward(a)()
		defer c.forward(a)()
		time.Sleep(2 * time.Second)
		a.put(instance("web/0"), "since")   // changed in what was lost
		a.put(config("app1"), "since")      // deleted in what was lost
		a.delete(instance("web/3"))         // changed in what was lost
		a.put(instance("web/brand"), "new") // nobody else knows it
		w.isolate(a, false)
		w.until(20*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		w.converge(20 * time.Second)
		delete(before, "17/web/3")
		before["17/web/0"], before["21/app1"], before["17/web/brand"] = "since", "since", "new"
		if got := a.shown(a); !maps.Equal(got, before) {
			for k, v := range before {
				if got[k] != v {
					t.Errorf("%s is %q, not %q", k, got[k], v)
				}
			}
			for k, v := range got {
				if before[k] == "" {
					t.Errorf("%s is %q, and should be gone", k, v)
				}
			}
		}
		h := a.status().GetHealing()
		slices.Sort(h.KeptNames)
		if got := strings.Join(h.GetKeptNames(), " "); got != "app1 web/0 web/3 web/brand" || h.GetKept() != 4 {
			t.Errorf("kept: %s (%d)", got, h.GetKept())
		}
	})
}

// The report names what no peer gave back: the records of an unreachable region and of a local
// namespace. A namespace that was federated after the backup is recovered.
func TestRestored_Lost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		for _, name := range []string{"late", "private"} {
			a.do(record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: "default", Namespace: name}})
		}
		inLate := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 2, Kind: record.KindInstance, Scope: record.ScopeRegion}
		w.converge(15 * time.Second)
		backup := a.store.pin()
		for _, s := range []*site{a, b, c} {
			if s != a {
				s.do(record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: "default", Namespace: "late"}})
			}
			s.placeIn(2, "late", "", a)
		}
		for i := range keptNames + 20 {
			k := inLate
			k.Name = fmt.Sprintf("web/%03d", i)
			a.put(k, "new")
		}
		a.put(instance("web/1"), "new")
		w.converge(5 * time.Second)
		a.servers[0].stop()
		a.store.Restore(backup)
		w.isolate(a, true)
		w.heal(a, b)
		a.start("n1")
		a.store.Elect("n1")
		a.staysFenced("gamma has not responded")
		a.acceptsLoss()
		lost := a.status().GetHealing().GetLost()
		want := []string{
			"region gamma was unreachable: any records of this region that only that peer had",
			"namespace default/private is not federated",
			"namespace default/default is federated, but its keys",
			"namespace default/late is federated, but its keys",
		}
		if len(lost) != len(want) {
			t.Fatalf("lost: %q", lost)
		}
		for i := range want {
			if !strings.HasPrefix(lost[i], want[i]) {
				t.Errorf("lost: %q, want %q", lost[i], want[i])
			}
		}
		if n := a.status().GetHealing().GetRestored(); n != keptNames+21 {
			t.Errorf("%d records were restored, want those of both namespaces", n)
		}
	})
}

func TestRestored_NobodyReached(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c, _ := w.restored()
		time.Sleep(time.Second)
		a.fenced()
		time.Sleep(5 * time.Second)
		if st := a.status(); st.GetFence() != pb.Fence_FENCE_HEALING || st.GetFenceReason() != "test" {
			t.Errorf("status %v", st)
		}
		if _, err := a.store.apply(writing(putOf(config("app1"), "x"))); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("a fenced region took a write that would be exported: %v", err)
		}
		a.staysFenced("beta has not responded")
		a.acceptsLoss()
		if st := a.status(); len(st.GetHealing().GetUnreachable()) != firstChannels || st.GetFence() != pb.Fence_FENCE_NONE || st.GetIncarnation() < 2 {
			t.Errorf("after the loss was accepted: %v", st)
		}
		a.put(instance("web/1"), "alone")
		defer b.forward(a)()
		defer c.forward(a)()
		w.isolate(a, false)
		w.converge(30 * time.Second)
		if !b.has(a, instance("web/1"), "alone") {
			t.Error("the new incarnation did not arrive")
		}
	})
}
