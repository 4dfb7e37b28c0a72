package federation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/internal/testutil/bubble"
	"supercluster/region/record"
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
