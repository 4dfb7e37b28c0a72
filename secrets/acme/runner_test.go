package acme

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

func (r *rig) applyMany(n int) {
	for i := range n {
		r.apply(r.document(fmt.Sprint("host", i)))
	}
}

func (r *rig) presents(n int) {
	r.Helper()
	wait.For(r, patience/2, fmt.Sprint(n, " challenges at a time"), func() bool { return len(registry.ChallengesFor(r.View(), edge)) >= n })
}

func TestRunner_OrdersWhileOthersPause(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.behind.Store(true)
	r.applyMany(2 * maxTenantAttempts)
	r.lead()
	r.presents(2 * maxTenantAttempts)
}

func TestRunner_ResumesAheadOfNewOrders(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.absent.Store(true)
	first := r.apply(r.document("first"))
	x := &term{cfg: &New(Config{Region: r, Key: r.write.Secrets, Log: slog.New(slog.DiscardHandler)}).cfg}
	x.slots, x.tasks = make(chan struct{}, maxAttempts), map[record.Key]*task{}
	t.Cleanup(x.running.Wait)
	x.startDue(t.Context(), r.View(), time.Now())
	r.reports(first, noProxy)
	x.running.Wait()
	for _, owner := range x.tenants {
		for range maxOpen {
			owner.fresh <- struct{}{}
		}
	}
	r.absent.Store(false)
	wait.For(r, patience, "the certificate", func() bool {
		x.startDue(t.Context(), r.View(), time.Now())
		return r.stored(first).GetChain() != ""
	})
}

func TestCensus_IsSharedButNeverOlderThanAsked(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	var c census
	start := time.Now().Add(-time.Second)
	for range 100 {
		c.of(t.Context(), r, edge, start)
	}
	if got := r.asked.Load(); got != 1 {
		t.Errorf("the proxies were counted %d times, want once", got)
	}
	r.behind.Store(true)
	written := time.Now()
	if n := c.of(t.Context(), r, edge, written); r.asked.Load() != 2 || n.current.After(written) {
		t.Errorf("a proxy that is behind passes for current: %+v", n)
	}
}
