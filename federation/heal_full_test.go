//go:build full

package federation

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// TestRestored_NoRoom: a region whose disk is full for longer than healing waits for peers does not begin a new incarnation without what
// it lost, which its peers would lose with it.
func TestRestored_NoRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.two()
		before := w.loses(a)
		room := time.Now().Add(time.Minute)
		a.onHeal(func() error {
			if time.Now().Before(room) {
				return fault.New(fault.Exhausted, "the region is short of disk space")
			}
			return nil
		})
		w.isolate(a, false)
		time.Sleep(50 * time.Second)
		if st := a.status(); st.GetFence() != pb.Fence_FENCE_HEALING || st.GetIncarnation() != 1 {
			t.Errorf("without room: %v", st)
		}
		w.until(20*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		a.hasAgain(before)
		w.converge(20*time.Second, a, b)
	})
}
