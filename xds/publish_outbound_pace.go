package xds

import (
	"context"
	"time"

	"supercluster/xds/addressing"
	"supercluster/xds/internal/outbound"
)

// Each added or removed instance changes the whole outbound listener of all sidecars that can call it. These changes
// are therefore published after the endpoints, for one namespace at a time, and at an interval that grows with the
// listener. A change that arrives after the interval does not wait.
//
// The interval also bounds the memory of Envoy, which keeps each replaced listener for its drain time.
const (
	minFlushInterval = 250 * time.Millisecond
	flushPerAddress  = time.Millisecond
	maxFlushInterval = 5 * time.Second
)

func flushInterval(addresses int) time.Duration {
	return min(minFlushInterval+time.Duration(addresses)*flushPerAddress, maxFlushInterval)
}

// runOutbound publishes the instances of stale outbound tables until ctx ends.
func (p *publisher) runOutbound(ctx context.Context) {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.staleOutbound:
		case <-due:
		}
		began := time.Now()
		again := p.flushOutbound(began)
		if due = nil; !again.IsZero() {
			due = time.After(time.Until(again))
		}
		pause(ctx, time.Since(began))
	}
}

// flushOutbound updates the stale group that is due first. It returns when to call it again, or zero if none is stale.
func (p *publisher) flushOutbound(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.firstStaleGroup()
	if g == nil {
		return time.Time{}
	}
	if now.Before(g.flushAt) {
		return g.flushAt
	}
	var b batch
	t := p.tenants[g.in.Tenant]
	ks := t.kinds[envoyClients]
	p.stepDestinations(&b, t.mesh, ks, g, outbound.Change{Flush: true})
	clear(g.shared)
	for caller := range g.callers {
		if g.table.Flushed(addressing.OutboundOf(p.view, g.in.Service(caller.Service))) {
			p.buildOutboundListener(&b, g, caller)
		}
	}
	p.stats.changed.Add(uint64(p.cache.publish(ks.tenant, b)))
	return now
}

func (p *publisher) firstStaleGroup() (first *outboundGroup) {
	for _, t := range p.tenants {
		ks := t.kinds[envoyClients]
		if ks == nil || ks.outbound == nil {
			continue
		}
		for _, g := range ks.outbound.groups {
			if g.table.Stale() && (first == nil || g.flushAt.Before(first.flushAt)) {
				first = g
			}
		}
	}
	return first
}
