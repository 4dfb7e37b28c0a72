package fairqueue

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/fault"
	"supercluster/internal/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A flood of one tenant is refused beyond its queue, and another tenant waits for one request.
func TestPlaces_Flood(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := New(1, 10)
		var flood sync.WaitGroup
		for range 11 {
			flood.Go(func() { _ = p.With(context.Background(), "acme", func() error { time.Sleep(time.Second); return nil }) })
		}
		synctest.Wait()
		began := time.Now()
		if err := p.With(t.Context(), "acme", func() error { return nil }); !fault.Is(err, fault.Exhausted) {
			t.Errorf("one too many: %v", err)
		}
		if err := p.With(t.Context(), "beta", func() error { return nil }); err != nil || time.Since(began) != time.Second {
			t.Errorf("another tenant: %v after %v", err, time.Since(began))
		}
		if flood.Wait(); len(p.queues)+p.total != 0 {
			t.Errorf("%d requests are left in %v", p.total, p.queues)
		}
	})
}
