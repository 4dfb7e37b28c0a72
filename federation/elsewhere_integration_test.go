//go:build integration

package federation

import (
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestElsewhere_AllHadTheSameServer: the server of a region dies that both other regions are connected to. Each takes the other
// one for a relay, and has nothing for it; both find another server of the region, and go on with that at once.
func TestElsewhere_AllHadTheSameServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 80*time.Millisecond)
		w.tuning = Tuning{}
		defer w.close()
		a, b, c := w.region("alpha"), w.region("beta"), w.region("gamma")
		a.start("n2")
		a.store.Elect("n2")
		w.mesh(a, b, c)
		for _, s := range w.regions {
			s.federate(a)
		}
		a.put(config("app"), "before")
		w.converge(15 * time.Second)
		w.silence(a.servers[0])
		a.put(config("app"), "after")
		took := w.until(20*time.Second, "both regions have what is new", func() bool {
			return b.has(a, config("app"), "after") && c.has(a, config("app"), "after")
		})
		if t.Logf("after %v", took); took > 6500*time.Millisecond {
			t.Errorf("records came again only %v after the server had died", took)
		}
		w.until(5*time.Second, "direct", func() bool { return b.via(a) == "alpha" && c.via(a) == "alpha" })
		w.verify(b, c)
	})
}
