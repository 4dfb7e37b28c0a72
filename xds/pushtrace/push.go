package pushtrace

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// Outcome is how the push to one proxy ended.
type Outcome int

const (
	// Unaffected means that the proxy needed no update after all.
	Unaffected Outcome = iota
	Acknowledged
	Rejected
	Disconnected
)

// Response describes the end of the push to one proxy.
type Response struct {
	Outcome Outcome
	Proxy   string
	// Types is the set of resource types that were sent: bit n stands for resources.Type(n).
	Types uint8
	// Sent is when the first update was sent to the proxy.
	Sent time.Time
	// Reason is the error message of a rejection.
	Reason string

	received time.Time
}

// A push keeps the first responses of each outcome, and the last acknowledgement.
const (
	keptAcks  = 4
	keptNacks = 4
	// MaxSpans is the largest number of spans that a Recorder adds for one write.
	MaxSpans = 1 + keptAcks + 1 + keptNacks
)

// Push is the delivery of one view to the proxies of this node.
type Push struct {
	recorder *Recorder
	writes   []write
	began    time.Time
	ended    atomic.Bool // set under mu; the fields below do not change afterwards

	mu        sync.Mutex
	published bool
	awaited   int
	counts    [Disconnected + 1]int
	acks      []Response
	nacks     []Response
	last      time.Time // of the last response
}

// Ended reports whether the push ignores further responses.
func (p *Push) Ended() bool { return p.ended.Load() }

// Context returns a context with the trace of the first write, for log records about the push.
// p may be nil.
func (p *Push) Context() context.Context {
	if p == nil {
		return context.Background()
	}
	return trace.ContextWithSpanContext(context.Background(), p.writes[0].parent)
}

// Await adds a proxy for which Respond is called later, at most once.
func (p *Push) Await() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.Ended() {
		p.awaited++
		p.recorder.awaited.Add(1)
	}
}

// Published reports that Await has been called for every affected proxy. p may be nil.
func (p *Push) Published() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.published = true
	p.endIfComplete()
}

// Respond records the response of a proxy.
func (p *Push) Respond(r Response) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Ended() {
		return
	}
	p.awaited--
	p.recorder.awaited.Add(-1)
	p.counts[r.Outcome]++
	r.received = time.Now()
	p.last = r.received
	switch {
	case r.Outcome == Acknowledged && len(p.acks) > keptAcks:
		p.acks[keptAcks] = r
	case r.Outcome == Acknowledged:
		p.acks = append(p.acks, r)
	case r.Outcome == Rejected && len(p.nacks) < keptNacks:
		p.nacks = append(p.nacks, r)
	}
	p.endIfComplete()
}

func (p *Push) endIfComplete() {
	if p.published && p.awaited == 0 {
		p.ended.Store(true)
		p.recorder.signal()
	}
}

// end stops waiting for responses and creates the spans.
func (p *Push) end() {
	p.mu.Lock()
	if !p.ended.Swap(true) {
		p.last = time.Now()
	}
	p.mu.Unlock()
	p.recorder.awaited.Add(-int64(p.awaited))
	p.createSpans()
}
