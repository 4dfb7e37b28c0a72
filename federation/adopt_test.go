package federation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/internal/testutil/bubble"
	"supercluster/region/record"
	"supercluster/region/state"
)

var defaultSpace = adoption.Space{Tenant: 1, Namespace: 1}

// adopts orders an adoption of the whole namespace; the error must have a text, or be nil for "".
func (s *site) adopts(home *site, within time.Duration, want string) {
	s.w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	_, err := s.fed().Adopter().Adopt(ctx, adoption.Order{Space: defaultSpace, Home: home.id, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "ada"}})
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		s.w.t.Fatalf("%s names %s: %v, want %q", s.name, home.name, err, want)
	}
}

// withLostHome runs fn with three regions that list no operators of each other. The first is the home of some records, and is cut off.
func withLostHome(t *testing.T, records int, fn func(w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		for i := range records {
			a.put(config(fmt.Sprint("app", i)), "old")
		}
		w.converge(time.Minute)
		b.adopts(b, time.Minute, "is not lost")
		w.isolate(a, true)
		fn(w, a, b, c)
	})
}

func TestAdopt_Refusals(t *testing.T) {
	withLostHome(t, 1, func(_ *world, a, b, c *site) {
		c.adopts(b, time.Minute, "has not adopted")
		c.adopts(a, time.Minute, "is already the home")
		b.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: a.id, Removed: true}})
		b.adopts(b, time.Minute, "was removed")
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
			all, _, _ := b.fed().Adopter().Superseded(defaultSpace, "")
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
		if all, _, err := c.fed().Adopter().Superseded(defaultSpace, ""); len(all) != 1 || !c.has(b, config("app0"), "old") {
			w.t.Errorf("set aside: %+v, %v", all, err)
		}
	})
}

// delays makes a region reject some operations for a time.
func (s *site) delays(d time.Duration, which func(*record.Op) bool) {
	end := time.Now().Add(d)
	s.refusing(func(op *record.Op) error {
		if time.Now().Before(end) && which(op) {
			return errors.New("delayed")
		}
		return nil
	})
}

func isPlacement(op *record.Op) bool { return op.Place != nil }

func importsPlacements(op *record.Op) bool {
	return op.Import != nil && op.Import.Channel == uint32(record.ClassControl)
}

func TestAdopt_ThirdRegionMissesAHandBack(t *testing.T) {
	withLostHome(t, 1, func(w *world, a, b, c *site) {
		before, _, _ := state.Get(c.store.pin(), config("app0"), 0)
		w.isolate(c, true)
		b.adopts(b, time.Minute, "")
		w.heal(a, b)
		w.until(time.Minute, "the former home has caught up", func() bool { return a.behind(b) == "" })
		a.adopts(b, time.Minute, "")
		w.cut(a, b)
		a.adopts(a, time.Minute, "")
		a.put(config("app0"), "new")
		w.isolate(c, false)
		w.until(time.Minute, "the third region has caught up", func() bool { return c.has(a, config("app0"), "new") })
		c.keptThroughout(&before)
	})
}

// keptThroughout checks that a record has not been deleted and created again.
func (s *site) keptThroughout(before *record.Record) {
	s.w.t.Helper()
	if now, _, err := state.Get(s.store.pin(), before.Key, 0); err != nil || now.CreateRevision != before.CreateRevision {
		s.w.t.Errorf("the record was missing in between: created at %d, then at %d (%v)", before.CreateRevision, now.CreateRevision, err)
	}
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
