//go:build integration

package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
)

// A region whose clock is an hour off joins, exchanges, knows how old everything is, and loses and finds others as any does. Each
// of both sides shows the difference, until the clock is set right.
func TestClock_AnHourOff(t *testing.T) {
	for _, off := range []time.Duration{time.Hour, -time.Hour} {
		t.Run(off.String(), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				a, b, c := w.region("alpha"), w.region("beta"), w.region("gamma")
				a.store.ahead.Store(int64(off))
				for _, x := range [][2]*site{{a, b}, {c, a}, {b, c}} { // who invites, who accepts
					if _, err := x[1].fed().Admin().Accept(t.Context(), invite(t, x[0]), record.Writer{Actor: "ada"}); err != nil {
						t.Fatalf("%s accepts what %s gave out: %v", x[1].name, x[0].name, err)
					}
				}
				for _, s := range w.regions {
					for _, o := range w.regions {
						if s != o {
							s.links(o)
						}
					}
					s.federate(a)
				}
				exchange := func(value string) {
					t.Helper()
					a.put(config("app"), value)
					b.put(instance("web/1"), value)
					w.converge(15 * time.Second)
					w.verify()
				}
				exchange("one")
				w.settled()
				w.showsOffset(b, a, off)
				w.showsOffset(a, b, -off)
				w.showsOffset(b, c, 0)
				for _, x := range [][2]*site{{a, b}, {b, a}} {
					if age, ok := x[0].fed().progress.Ages.Region(x[1].id); !ok || age > 3*time.Second {
						t.Errorf("what %s has of %s is said to be %v old", x[0].name, x[1].name, age)
					}
				}
				w.isolate(b, true)
				w.becomes(6*time.Second, b, plan.StateAway, a, c)
				w.isolate(b, false)
				w.becomes(60*time.Second, b, plan.StateUp, a, c)
				a.store.ahead.Store(0)
				exchange("two")
				w.showsOffset(b, a, 0)
			})
		})
	}
}
