//go:build integration

package federation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

func TestAdopt_Refusals(t *testing.T) {
	withLostHome(t, 1, func(_ *world, a, b, c *site) {
		c.adopts(b, time.Minute, "has not adopted")
		c.adopts(a, time.Minute, "is already the home")
	})
}

func TestAdopt_NeedsTheRight(t *testing.T) {
	withLostHome(t, record.MaxBackfill+100, func(w *world, a, b, c *site) {
		b.adopts(b, time.Minute, "")
		w.isolate(a, false)
		w.until(time.Minute, "the former home shows the disagreement", func() bool {
			status, _ := a.fed().Admin().Status(context.Background())
			return strings.Contains(fmt.Sprint(status.GetDisagreements()), "--adopt")
		})
		time.Sleep(10 * time.Second) // virtual: fifty duties
		a.put(config("app0"), "late")
		w.until(time.Minute, "the third region stays with the former home", func() bool { return c.has(a, config("app0"), "late") })
		a.adopts(b, time.Minute, "")
		w.until(time.Minute, "the third region follows the former home", func() bool {
			return c.has(b, config("app0"), "old") && c.has(b, config("app999"), "old")
		})
		w.until(time.Minute, "the late write is listed", func() bool {
			all, _, _ := b.fed().Adopter().Superseded(defaultSpace, "", 0, false)
			return len(all) == 1 && string(all[0].Kept.Value) == "late" && string(all[0].Current.Value) == "old"
		})
	})
}

func TestAdopt_TwoAtOnce(t *testing.T) {
	withLostHome(t, 2, func(w *world, _, b, c *site) {
		b.adopts(b, time.Minute, "")
		time.Sleep(5 * time.Second) // virtual
		c.adopts(c, time.Millisecond, "has not finished")
		c.adopts(c, time.Minute, "")
		c.put(config("app0"), "of gamma")
		c.adopts(b, time.Minute, "")
		if all, _, err := c.fed().Adopter().Superseded(defaultSpace, "", 0, false); len(all) != 1 || !c.has(b, config("app0"), "old") {
			w.t.Errorf("set aside: %+v, %v", all, err)
		}
	})
}

func TestAdopt_ThirdRegionFollowsLast(t *testing.T) {
	for _, late := range []string{"own placement", "placements of the home", "snapshot"} {
		t.Run(late, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				w.tuning.KeepRecords = 10
				a, b, c := w.three()
				a.put(config("app"), "old")
				w.converge(time.Minute)
				before, _, _ := state.Get(c.store.pin(), config("app"), 0)
				w.isolate(a, true)
				b.adopts(b, time.Minute, "")
				w.isolate(a, false)
				w.until(time.Minute, "all have caught up", func() bool { return a.behind(b) == "" && c.direct(a) })
				switch late {
				case "own placement":
					c.delays(30*time.Second, isPlacement)
				case "placements of the home":
					c.delays(2*time.Second, importsPlacements)
				case "snapshot":
					w.isolate(c, true)
					for i := range 100 {
						a.put(config("other"), fmt.Sprint(i))
					}
					time.Sleep(time.Minute) // virtual: the log is trimmed
					c.delays(40*time.Second, isPlacement)
				}
				a.adopts(b, time.Minute, "")
				w.isolate(c, false)
				b.put(config("app"), "new")
				w.until(time.Minute, "the third region follows", func() bool { return c.has(b, config("app"), "new") && c.behind(a) == "" })
				c.keptThroughout(&before)
			})
		})
	}
}

func TestAdopt_ImportsResumeWithoutFollowing(t *testing.T) {
	withLostHome(t, 1, func(w *world, a, b, c *site) {
		b.adopts(b, time.Minute, "")
		w.isolate(a, false)
		w.until(time.Minute, "the former home has caught up", func() bool { return a.behind(b) == "" })
		c.delays(time.Hour, isPlacement)
		a.adopts(b, time.Minute, "")
		a.put(instance("web/1"), "up")
		w.until(20*time.Second, "instances do not wait", func() bool { return c.has(a, instance("web/1"), "up") })
		w.until(90*time.Second, "the wait ends", func() bool { return c.behind(a) == "" })
	})
}
