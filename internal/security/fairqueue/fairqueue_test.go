package fairqueue

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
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

func TestPlaces_SlowFloodsOfSeveralTenants(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := New(1, 10)
		p.Turn = time.Millisecond
		var flood sync.WaitGroup
		for _, tenant := range []string{"a", "b", "c", "d", "e"} {
			for range 11 {
				flood.Go(func() { _ = p.With(t.Context(), tenant, func() error { time.Sleep(time.Minute); return nil }) })
			}
			synctest.Wait()
		}
		began := time.Now()
		if err := p.With(t.Context(), "quiet", func() error { return nil }); err != nil || time.Since(began) != 5*p.Turn {
			t.Errorf("another tenant: %v after %v", err, time.Since(began))
		}
		if flood.Wait(); len(p.all) != 0 || time.Since(began) < 11*time.Minute {
			t.Errorf("%d places are taken after %v", len(p.all), time.Since(began))
		}
	})
}
