package federation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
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
