//go:build integration

package federation

import (
	"fmt"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

// TestSummaries: a region that gets no instances of another follows what that has of each service, in numbers. However often
// health flips, they are written once a second.
func TestSummaries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		w.views = true
		defer w.close()
		a, b, c := w.three()
		w.converge(15 * time.Second)
		a.audience(c.name)
		follows := func(want string) {
			t.Helper()
			w.until(10*time.Second, fmt.Sprintf("beta shows %q", want), func() bool { return b.summary(a, "web") == want })
		}
		a.serves("web/1", "a")
		a.serves("web/2", "b")
		time.Sleep(3 * time.Second)
		if got := a.summary(a, "web") + b.summary(a, "web"); got != "" {
			t.Errorf("summaries before anybody wants them: %s", got)
		}
		a.summarizes(b.name)
		follows("a 1/1, b 1/1")
		if n := b.instancesOf(a); n > 0 {
			t.Errorf("%d instances came too", n)
		}
		if got := c.summary(a, "web"); got != "" {
			t.Errorf("gamma, who is not in the audience, shows %s", got)
		}
		if got := brought(b.progress(record.KindSummary, "web")) + brought(c.progress(record.KindSummary, "web")); got != "alpha: summaries/all" {
			t.Errorf("watches of summaries hear of %s", got)
		}
		writes, began := a.summaryWrites(), time.Now()
		for time.Since(began) < 10*time.Second {
			a.turns("web/1", pb.Health_HEALTH_CRITICAL)
			time.Sleep(70 * time.Millisecond)
			a.turns("web/1", pb.Health_HEALTH_PASSING)
			time.Sleep(60 * time.Millisecond)
		}
		a.turns("web/1", pb.Health_HEALTH_CRITICAL)
		follows("a 0/1, b 1/1")
		requireSpaced(t, writes())

		failed := a.failNextSummary()
		a.turns("web/1", pb.Health_HEALTH_PASSING)
		follows("a 1/1, b 1/1")
		if !failed.Load() {
			t.Error("no write failed")
		}

		a.delete(instance("web/1"))
		follows("b 1/1")
		a.delete(instance("web/2"))
		follows("")
		if _, known := b.viewer()().KnownService(registry.ServiceOf("", "", "web")); known {
			t.Error("beta still knows the service")
		}
		w.converge(15 * time.Second)
	})
}
