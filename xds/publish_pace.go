package xds

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

// The cost of publishing a change grows with the number of instances of its service, since clients get them as one
// resource. If the instances of a service are written one by one, the total would grow with the square of their
// number. So after each step the publisher pauses for a multiple of the time that the step took, and changes in the
// meantime are published together. A change that arrives after the pause does not wait.
const (
	pauseFactor = 4
	// maxPause bounds the pause, for example after a step that published everything.
	maxPause = 100 * time.Millisecond
	// minWork is the shortest step that is followed by a pause. Timers are not more precise.
	minWork = time.Millisecond
)

// pauseAfter returns the pause after a step.
func pauseAfter(worked time.Duration) time.Duration {
	if worked < minWork {
		return 0
	}
	return min(pauseFactor*worked, maxPause)
}

// pause waits for the pause after a step, or until ctx ends.
func pause(ctx context.Context, worked time.Duration) {
	if d := pauseAfter(worked); d != 0 {
		lifecycle.Sleep(ctx, d)
	}
}

const (
	// maxHold bounds how long changes of services are held after a step.
	maxHold = 2 * time.Second
	// holdPoll is how often held changes are checked.
	holdPoll = maxPause / 2
)

// pacer extends the pause for changes of services while expensive steps follow each other. A response costs the server
// and the client nearly the same whether it has one change or several, so larger steps let an overloaded server keep up.
// The hold at most doubles with each step, so a single expensive step is followed only by the pause. Any other change, and
// a caller that waits for the publisher, ends the hold.
type pacer struct {
	publish func(*registry.View, registry.Changes)
	waiting atomic.Int32  // callers that wait for the publisher
	holding chan struct{} // has a token after changes were held

	mu      sync.Mutex
	view    *registry.View // nil if nothing is held
	changes registry.Changes
	hold    time.Duration // after the last step
	until   time.Time
}

// offer publishes changes together with the held ones, or holds them too. It returns the pause before the next call.
func (p *pacer) offer(v *registry.View, c registry.Changes) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	others := c
	others.Services = nil
	p.view = v
	p.changes.Merge(c)
	if others.IsEmpty() && !p.due() {
		lifecycle.Wake(p.holding)
		return maxPause
	}
	return pauseAfter(p.step())
}

func (p *pacer) due() bool {
	return p.hold <= maxPause || p.waiting.Load() > 0 || !time.Now().Before(p.until)
}

// step publishes what is held, and returns how long that took.
func (p *pacer) step() time.Duration {
	began := time.Now()
	if began.Sub(p.until) > 2*maxPause {
		p.hold = 0 // the publisher was idle
	}
	p.publish(p.view, p.changes)
	worked := time.Since(began)
	p.view, p.changes = nil, registry.Changes{}
	p.hold = min(pauseFactor*worked, max(2*p.hold, maxPause), maxHold)
	p.until = began.Add(worked + p.hold)
	return worked
}

// run publishes held changes when they are due, until ctx ends.
func (p *pacer) run(ctx context.Context) {
	for lifecycle.Await(ctx, p.holding) {
		for held := true; held && lifecycle.Sleep(ctx, holdPoll); {
			p.mu.Lock()
			if p.view != nil && p.due() {
				p.step()
			}
			held = p.view != nil
			p.mu.Unlock()
		}
	}
}
