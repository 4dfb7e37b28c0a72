package admission

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestQueue_ATenantTakesOnlyItsTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := New(2, 100, time.Second)
		var all sync.WaitGroup
		defer all.Wait()
		for range 300 {
			all.Go(func() {
				if done, err := q.Enter(t.Context(), "storm"); err == nil {
					done()
				}
			})
			synctest.Wait()
		}
		began := time.Now()
		if _, err := q.Enter(t.Context(), "storm"); !fault.Is(err, fault.Busy) || q.Waiting() != 100 || time.Since(began) > 0 {
			t.Errorf("with %d streams waiting: %v", q.Waiting(), err)
		}
		done, err := q.Enter(t.Context(), "other")
		if err != nil || time.Since(began) > 25*time.Millisecond {
			t.Fatalf("another tenant waited for %s: %v", time.Since(began), err)
		}
		done()
	})
}
