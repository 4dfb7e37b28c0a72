//go:build integration

package federation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// TestLeaderChange: the leadership of a region of two nodes goes back and forth under writes on both sides.
func TestLeaderChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 30*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		a.start("n2")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		n := 0
		for turn := range 20 {
			for range 15 {
				a.put(instance(fmt.Sprint("a/", n)), "a")
				b.put(instance(fmt.Sprint("b/", n)), "b")
				n++
				time.Sleep(7 * time.Millisecond)
			}
			a.store.Elect([]string{"n2", "n1"}[turn%2])
			time.Sleep(time.Duration(turn*turn) * 5 * time.Millisecond)
		}
		w.converge(15 * time.Second)
		for _, pair := range [][2]*site{{a, b}, {b, a}} {
			at, from := pair[0], pair[1]
			for i := range n {
				k := instance(fmt.Sprint(from.name[:1], "/", i))
				k.Scope = at.alias(from)
				if at.store.events[k] != 1 {
					t.Errorf("%s saw %d events of %s", at.name, at.store.events[k], k.Name)
				}
			}
			if at.store.counted(record.OpFence) > 0 {
				t.Errorf("%s fenced itself", at.name)
			}
		}
		w.until(5*time.Second, "verified", func() bool {
			v, err := a.fed().Admin().Verify(context.Background(), time.Second)
			return err == nil && v.GetEqual()
		})
		w.verify(b)
		// The node that does not lead knows ages all the same, and that it holds no link.
		other := a.servers[1].fed
		w.until(3*time.Second, "both nodes know how old it is", func() bool {
			age, ok := other.Age(b.id)
			mine, ok2 := a.fed().Age(b.id)
			return ok && ok2 && age < 2*time.Second && mine < 2*time.Second
		})
		if l := other.Admin().Links(); len(l.GetLinks()) != 0 {
			t.Errorf("links of a node that does not lead: %v", l)
		}
	})
}

// TestLeaderChange_TwoImporters: for a while both nodes take themselves for the leader.
func TestLeaderChange_TwoImporters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 30*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		a.start("n2")
		a.store.mu.Lock()
		a.store.both = true
		a.store.mu.Unlock()
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(15 * time.Second)
		for i := range 300 {
			b.put(instance(fmt.Sprint("b/", i)), "b")
			time.Sleep(5 * time.Millisecond)
		}
		w.converge(15 * time.Second)
		for i := range 300 {
			k := instance(fmt.Sprint("b/", i))
			if k.Scope = a.alias(b); a.store.events[k] != 1 {
				t.Errorf("%d events of %s", a.store.events[k], k.Name)
			}
		}
	})
}

// A peer that does not respond uses up the timeout. The other peers must be verified nevertheless.
func TestVerify_SilentPeer(t *testing.T) {
	for silent := range 2 {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 30*time.Millisecond)
			defer w.close()
			_, _, c := w.three()
			w.converge(15 * time.Second)
			w.linked()
			w.isolate(w.regions[silent], true)
			v, err := c.fed().Admin().Verify(t.Context(), 2*time.Second)
			if err != nil || v.GetEqual() || len(v.GetResults()) != firstChannels+1 {
				t.Fatalf("got %v, %v; want one result for the silent peer and one for each channel of the other", v, err)
			}
			for _, r := range v.GetResults() {
				if want := r.GetRegion() != w.regions[silent].name; r.GetEqual() != want {
					t.Errorf("%v: equal should be %v", r, want)
				}
			}
		})
	}
}
