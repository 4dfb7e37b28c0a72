package lease

import (
	"context"
	"slices"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// The first keep-alive waits for an expiry that fails, while the leader's clock runs.
func TestKeeper_ASlowKeepAliveDelaysNoOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.refusing(func(op *record.Op) bool { return op.Revoke != nil })
		r.grant(1, time.Second)
		time.Sleep(2 * time.Second)
		r.grant(2, time.Second)
		for _, id := range slices.Concat([]uint64{1}, slices.Repeat([]uint64{2}, 12)) {
			if _, err := r.nodes[1].Renew(t.Context(), []record.LeaseKey{leaseKey(id)}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second / 3)
		}
		r.refusing(nil)
		r.mustKeep(1, 2)
	})
}

// The client sends one keep-alive during the stall, and waits for it.
func TestKeeper_AStallDoesNotCount(t *testing.T) {
	for start := time.Duration(0); start < 2*time.Second; start += 130 * time.Millisecond {
		bubble.Test(t, func(t *testing.T) {
			r := newRegion(t)
			r.grant(1, time.Hour)
			time.Sleep(start)
			r.grant(2, time.Second)
			r.grant(3, 3*time.Second)
			r.nodes[0].cut()
			time.Sleep(time.Second / 3)
			go func() { _, _ = r.nodes[0].keep(2) }()
			time.Sleep(time.Minute)
			if got := measure(t, r.nodes[0]); got["overdue"] < 55 {
				t.Errorf("the metrics are %v", got)
			}
			r.nodes[0].heal()
			healed := time.Now()
			time.Sleep(pace)
			r.mustKeep(1, 2)
			r.endsBetween(3, healed, time.Second, 3*time.Second)
		})
	}
}

func TestKeeper_TenantsShareTheQueue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader := newRegion(t).nodes[0]
		leader.cut()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, _ = leader.Renew(ctx, []record.LeaseKey{leaseKey(1)})
		time.Sleep(time.Millisecond)
		total := 0
		for tenant := range uint32(20) {
			batch, accepted := slices.Repeat([]record.LeaseKey{{Tenant: tenant}}, minShare), 0
			_, err := leader.Renew(ctx, batch)
			for ; err == nil && accepted <= maxWaiting; _, err = leader.Renew(ctx, batch) {
				accepted += len(batch)
			}
			if !fault.Is(err, fault.Busy) || accepted < minShare || tenant == 0 && accepted != maxWaiting/2 {
				t.Errorf("tenant %d queued %d keep-alives: %v", tenant, accepted, err)
			}
			total += accepted
		}
		if total > maxWaiting+20*minShare {
			t.Errorf("%d keep-alives are queued", total)
		}
		cancel()
		leader.heal()
		time.Sleep(time.Second)
		leader.mu.Lock()
		defer leader.mu.Unlock()
		if leader.waiting != 0 || len(leader.waitingOf) != 0 {
			t.Errorf("%d keep-alives still count: %v", leader.waiting, leader.waitingOf)
		}
	})
}
