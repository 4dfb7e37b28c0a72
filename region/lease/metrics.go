package lease

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

// counts are what a node has done as the leader.
type counts struct {
	kept, missing, renewals, expiries atomic.Int64
}

func (c *counts) answered(lives []Life) {
	var missing int64
	for _, l := range lives {
		if l.TTL == 0 {
			missing++
		}
	}
	c.missing.Add(missing)
	c.kept.Add(int64(len(lives)) - missing)
}

// backlog returns the number of leases, and for how long the oldest expiry has been waiting for the log.
// That includes the time for which the leader's clock has stood still, because no lease expires meanwhile.
func (t *term) backlog() (leases int, overdue time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.proposing {
		overdue = time.Duration(t.now() - t.oldest)
	}
	if len(t.leases.byKey) > 0 {
		overdue += t.stalled(time.Now())
	}
	return len(t.leases.byKey), overdue
}

// Measure registers the metrics of leases.
func (k *Keeper) Measure(m metric.Meter) error {
	var errs [6]error
	counter := func(i int, name, what string) (c metric.Int64ObservableCounter) {
		c, errs[i] = m.Int64ObservableCounter("supercluster.lease."+name, metric.WithDescription(what))
		return c
	}
	keepAlives := counter(0, "keep_alives", "Keep-alives that this node answered as the leader, by outcome: ok, or not_found if the lease had ended.")
	renewals := counter(1, "renewals", "Lease deadlines that this node wrote to the log as the leader. Most keep-alives require none.")
	expiries := counter(2, "expiries", "Leases that this node expired as the leader.")
	var active metric.Int64ObservableGauge
	active, errs[3] = m.Int64ObservableGauge("supercluster.lease.active", metric.WithDescription("Leases in the region. Reported by the leader; 0 on other nodes."))
	var overdue metric.Float64ObservableGauge
	overdue, errs[4] = m.Float64ObservableGauge("supercluster.lease.overdue", metric.WithUnit("s"),
		metric.WithDescription("Time since the TTL ran out of the oldest lease that has not been removed yet. Reported by the leader; 0 on other nodes."))
	_, errs[5] = m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		var leases int
		var late time.Duration
		if t := k.term.Load(); t != nil {
			leases, late = t.backlog()
		}
		o.ObserveInt64(active, int64(leases))
		o.ObserveFloat64(overdue, late.Seconds())
		o.ObserveInt64(keepAlives, k.counts.kept.Load(), metric.WithAttributes(attribute.String("outcome", "ok")))
		o.ObserveInt64(keepAlives, k.counts.missing.Load(), metric.WithAttributes(attribute.String("outcome", "not_found")))
		o.ObserveInt64(renewals, k.counts.renewals.Load())
		o.ObserveInt64(expiries, k.counts.expiries.Load())
		return nil
	}, active, overdue, keepAlives, renewals, expiries)
	if err := errors.Join(errs[:]...); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the lease metrics")
	}
	return nil
}
