package consul

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/bubble"
)

const testHold = defaultTTL / 4

// cutOffAfter returns when the watchdog ends a read, or 0 if the read lasts a minute.
func cutOffAfter(t *testing.T, w *watchdog) time.Duration {
	began := time.Now()
	ctx, done := w.guard(t.Context())
	defer done()
	if lifecycle.Sleep(ctx, time.Minute) || !errors.Is(explain(ctx, ctx.Err()), errCutOff) {
		return 0
	}
	return time.Since(began)
}

func TestWatchdog_EndsReadsOnlyInAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		probe       func(ctx context.Context, all bool) bool
		first, next time.Duration
	}{
		"slow servers":     {probe: func(ctx context.Context, _ bool) bool { return lifecycle.Sleep(ctx, testHold-time.Millisecond) }},
		"one server hangs": {probe: func(ctx context.Context, all bool) bool { return all || lifecycle.Sleep(ctx, time.Hour) }},
		"all servers hang": {func(ctx context.Context, _ bool) bool { return lifecycle.Sleep(ctx, time.Hour) }, testHold * 5 / 4, testHold / 8},
		"no leader":        {func(context.Context, bool) bool { return false }, testHold * 5 / 4, testHold / 8},
	} {
		bubble.Test(t, func(t *testing.T) {
			w := newWatchdog(testHold, tt.probe)
			go w.run(t.Context())
			if first, next := cutOffAfter(t, w), cutOffAfter(t, w); first != tt.first || next != tt.next {
				t.Errorf("%s: the reads ended after %v and %v, want %v and %v", name, first, next, tt.first, tt.next)
			}
		})
	}
}

func TestWatchdog_RecoversAndStopsProbing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const unanswered = 10
		var probes atomic.Int64
		w := newWatchdog(testHold, func(context.Context, bool) bool { return probes.Add(1) > unanswered })
		go w.run(t.Context())
		during := cutOffAfter(t, w)
		time.Sleep(time.Minute)
		if sent, after := probes.Load(), cutOffAfter(t, w); during == 0 || sent != unanswered+1 || after != 0 {
			t.Errorf("the reads ended after %v and %v, with %d probes before the second", during, after, sent)
		}
	})
}

func TestWatchdog_ReadsOutlastAnElectionWithAShortTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		lost := sync.OnceValue(time.Now) // the worst case: just before a probe
		locks, reads := newWatchdogs(4*time.Second, func(context.Context, bool) bool { return time.Since(lost()) > 2*time.Second })
		go reads.run(t.Context())
		if after := cutOffAfter(t, reads); after != 0 || locks.hold != time.Second {
			t.Errorf("the read ended after %v, and the holder of a lock waits for %v", after, locks.hold)
		}
	})
}

func TestReachesLeader(t *testing.T) {
	hangs := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	leader, none := replies(http.StatusOK, `"127.0.0.1:8300"`), replies(http.StatusOK, "\"\"\n")
	for name, tt := range map[string]struct {
		servers []http.HandlerFunc
		want    bool
	}{
		"one of three": {[]http.HandlerFunc{hangs, none, leader}, true},
		"rate limited": {[]http.HandlerFunc{replies(http.StatusTooManyRequests, "")}, true},
		"no leader":    {[]http.HandlerFunc{none, replies(http.StatusServiceUnavailable, "")}, false},
		"no server":    {},
	} {
		if got := testAgent(t, tt.servers...).reachesLeader(t.Context(), true); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
