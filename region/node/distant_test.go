package node

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// Callers that all begin together, and call again at once, wait for little more than one round trip each time.
func TestDistant_BurstsDoNotWaitForEarlierCalls(t *testing.T) {
	for _, roundTrip := range []time.Duration{10 * time.Millisecond, 80 * time.Millisecond, 200 * time.Millisecond} {
		bubble.Test(t, func(t *testing.T) {
			m, err := newMetrics(nil)
			if err != nil {
				t.Fatal(err)
			}
			log := newFakeLog(func(int, *record.Entry) fate { return fate{after: roundTrip} })
			log.read = func(int) fate { return fate{after: roundTrip} }
			g, r := newGrouper(1, 1, 0, slog.New(slog.DiscardHandler), m, led()), newReads(led(), m)
			g.pipeline()
			r.addLanes(distantLanes)
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() { g.run(ctx, log) })
			running.Go(func() { r.run(ctx, log) })

			for name, call := range map[string]func() error{
				"write": func() error { _, err := g.propose(ctx, put("a")); return err },
				"read":  func() error { return r.linearize(ctx) },
			} {
				if slowest := slowestOfBurst(t, call); slowest > roundTrip+roundTrip/4 {
					t.Errorf("a %s took %v at a round trip of %v", name, slowest, roundTrip)
				}
			}
		})
	}
}

func slowestOfBurst(t *testing.T, call func() error) (slowest time.Duration) {
	var mu sync.Mutex
	var callers sync.WaitGroup
	for i := range 256 {
		callers.Go(func() {
			time.Sleep(time.Duration(i) * 20 * time.Microsecond)
			for range 10 {
				began := time.Now()
				if err := call(); err != nil {
					t.Error(err)
				}
				mu.Lock()
				slowest = max(slowest, time.Since(began))
				mu.Unlock()
			}
		})
	}
	callers.Wait()
	return slowest
}
