//go:build integration

package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/registry/plan"
)

func TestFrozen_RegionCannotCommit(t *testing.T) {
	for _, force := range []bool{false, true} {
		t.Run(fmt.Sprint("force=", force), func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				follower := b.start("n2")
				w.settled()
				b.takesOver(a, force, "still hears it")
				a.store.cut(true)
				a.store.Elect("")
				w.until(9*time.Second, "the region is frozen", func() bool {
					g := reached(follower.fed, a)
					return g.Frozen() && strings.Contains(g.Why, "cannot commit") && reached(c.fed(), a).Frozen()
				})
				w.becomes(0, c, plan.StateUp, b)
				b.takesOver(a, force, "")
				c.awaitHome("app", b)
				a.store.cut(false)
				a.store.Elect("n1")
				w.becomes(15*time.Second, a, plan.StateUp, b, c)
				a.awaitHome("app", b)
			})
		})
	}
}

// The peers are connected to a server that still responds to calls, and still takes itself for the leader.
func TestFrozen_NotForAMinority(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.start("n2")
		w.until(time.Minute, "the peers know both servers", func() bool {
			return len(b.fed().peers.Find(a.id).Doc.GetAddresses()) == 2 && len(c.fed().peers.Find(a.id).Doc.GetAddresses()) == 2
		})
		a.store.mu.Lock()
		a.store.minority = []string{"n1"}
		a.store.mu.Unlock()
		for range 150 {
			time.Sleep(100 * time.Millisecond) // virtual
			w.becomes(0, a, plan.StateUp, b, c)
		}
		b.takesOver(a, true, "still hears it")
	})
}

func TestFrozen_NotWhileRelayed(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		w.oneWay(a, b, true)
		for range 200 {
			time.Sleep(100 * time.Millisecond) // virtual
			if g := reached(b.fed(), a); g.Frozen() {
				t.Fatalf("got %+v", g)
			}
		}
	})
}

// The healing cannot finish while one peer is unreachable.
func TestFrozen_TakeoverOfAHealingRegion(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		backup := a.store.pin()
		a.put(config("app"), "before")
		w.converge(time.Minute, a, b, c)
		a.startsFromBackup(backup)
		w.heal(a, b)
		w.until(time.Minute, "the region is frozen", func() bool { return strings.Contains(reached(b.fed(), a).Why, "healing") })
		b.takesOver(a, false, "is healing")
		b.takesOver(a, true, "")
		b.put(config("app"), "after")
		w.heal(a, c)
		a.awaitHome("app", b)
		w.converge(time.Minute, a, b, c)
		w.wantWritable("app", "beta")
		w.allShow(config("app"), "after", a, b, c)
	})
}
