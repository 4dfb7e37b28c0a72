// Package pushtrace continues the trace of a write from the registry view to the proxies that
// acknowledge or reject the change.
//
// A push is one publication of a view. It covers every write since the previous one. The xDS server
// reports how many proxies a push affects and how each of them responds. When all have responded,
// or after a timeout, the Recorder adds the spans of the push to the trace of each of its writes.
//
// Invariants:
//
//	I1 a write gets at most MaxSpans spans, however many proxies there are
//	I2 memory is bounded; writes beyond the bounds get no spans
//	I3 only Run creates spans, so the methods that streams call are cheap and never block
//
// All methods are safe for concurrent use. Those of a nil Recorder do nothing.
package pushtrace

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

const (
	// Timeout is how long a push waits for responses. Envoy can warm a cluster for 15 s.
	Timeout = 30 * time.Second
	// maxWrites limits the writes that wait for a push or belong to an open one.
	maxWrites = 4096
	// maxAwaited limits the responses that all open pushes wait for. Each costs memory in a stream.
	maxAwaited = 200_000
)

// write is a commit that is part of a sampled trace.
type write struct {
	at     record.Position
	parent trace.SpanContext
}

// Recorder follows the pushes of traced writes.
type Recorder struct {
	tracer  trace.Tracer
	wake    chan struct{} // has a token after a push began or completed
	awaited atomic.Int64

	mu      sync.Mutex
	waiting []write
	open    []*Push // oldest first
	writes  int     // in waiting and open
}

// New returns a Recorder, or nil if tracer is nil.
func New(tracer trace.Tracer) *Recorder {
	if tracer == nil {
		return nil
	}
	return &Recorder{tracer: tracer, wake: make(chan struct{}, 1)}
}

// Expect announces a commit before the view that contains it is published. The spans of its push
// become children of parent.
func (r *Recorder) Expect(at record.Position, parent trace.SpanContext) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.writes < maxWrites {
		r.writes++
		r.waiting = append(r.waiting, write{at, parent})
	}
}

// Begin starts the push of a view. It returns nil if the view contains no new traced write.
// Otherwise the caller must call Published.
func (r *Recorder) Begin(view record.Positions) *Push {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var writes []write
	r.waiting = slices.DeleteFunc(r.waiting, func(w write) bool {
		covered := view.Of(w.at.Shard) >= w.at.Revision
		if covered {
			writes = append(writes, w)
		}
		return covered
	})
	if len(writes) == 0 || r.awaited.Load() >= maxAwaited {
		r.writes -= len(writes)
		return nil
	}
	p := &Push{recorder: r, writes: writes, began: time.Now()}
	if r.open = append(r.open, p); len(r.open) == 1 {
		r.signal() // to set the timer
	}
	return p
}

func (r *Recorder) signal() { lifecycle.Wake(r.wake) }

// Run creates the spans of pushes that complete or time out. When ctx ends, it creates those of the
// open pushes and returns.
func (r *Recorder) Run(ctx context.Context) {
	if r == nil {
		return
	}
	var timeout <-chan time.Time
	for stopping := false; !stopping; {
		select {
		case <-ctx.Done():
			stopping = true
		case <-r.wake:
		case <-timeout:
		}
		ended, next := r.takeEnded(stopping)
		for _, p := range ended {
			p.end()
		}
		if timeout = nil; !next.IsZero() {
			timeout = time.After(time.Until(next))
		}
	}
}

// takeEnded removes the pushes that have ended, and returns them and the time of the next timeout.
func (r *Recorder) takeEnded(all bool) (ended []*Push, next time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.open = slices.DeleteFunc(r.open, func(p *Push) bool {
		over := all || p.Ended() || now.Sub(p.began) >= Timeout
		if over {
			ended = append(ended, p)
			r.writes -= len(p.writes)
		}
		return over
	})
	if len(r.open) > 0 {
		next = r.open[0].began.Add(Timeout)
	}
	return ended, next
}
