package federation

import (
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// TestWatchdog: a channel does not advance although its connection lives.
func TestWatchdog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(10 * time.Second)
		stuck := func(op *record.Op) error {
			if op.Import != nil && len(op.Import.Records) > 0 {
				return fault.New(fault.Unavailable, "stuck")
			}
			return nil
		}
		b.store.mu.Lock()
		b.store.refuse = stuck
		b.store.mu.Unlock()
		a.put(config("app"), "one")
		w.until(30*time.Second, "the link counts as stalled", func() bool {
			l := b.fed().Admin().Links().GetLinks()
			return len(l) == 1 && l[0].GetStalls() > 0 && l[0].GetState() == "stalled"
		})
		b.store.mu.Lock()
		b.store.refuse = nil
		b.store.mu.Unlock()
		w.converge(20 * time.Second)
		w.until(10*time.Second, "the link is up", func() bool { return b.fed().Admin().Links().GetLinks()[0].GetState() == "up" })
	})
}
