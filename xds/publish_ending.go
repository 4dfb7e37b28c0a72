package xds

import (
	"context"
	"time"

	"supercluster/registry"
)

// runEnds publishes what changes when a policy ends by itself.
func (p *publisher) runEnds(ctx context.Context) {
	for {
		next, viewChanged := p.nextEnd()
		wait := 24 * time.Hour
		if !next.IsZero() {
			wait = time.Until(next)
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-viewChanged:
		case <-p.newTenant:
		case <-timer.C:
			p.mu.Lock()
			if p.view != nil {
				p.step(registry.Changes{})
			}
			p.mu.Unlock()
		}
		timer.Stop()
	}
}

// nextEnd returns when the next policy ends; zero if none does. The channel is closed when there is a new view.
func (p *publisher) nextEnd() (next time.Time, viewChanged <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		if at := t.mesh.Ends(); !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	return next, p.viewChanged
}
