package core

import (
	"sync"
	"time"

	"golang.org/x/time/rate"

	"supercluster/internal/base/fault"
)

// Class is the quota that a call is charged to.
type Class uint8

// The classes.
const (
	ClassRead  Class = iota // answers from this node, or after one shared read of the log
	ClassWrite              // one entry in the log
	ClassOpen               // opens a stream
	ClassFree               // health: no quota, so that a flood of reads cannot hide that the node is alive
	classCount
)

func (c Class) String() string {
	return [classCount]string{"read", "write", "open", "free"}[c]
}

// maxPrincipals bounds the buckets kept; while so many principals call, further ones share one, so that names cannot fill the memory.
const maxPrincipals = 10_000

// sweepEvery is how often room is made for further principals.
const sweepEvery = time.Second

// Quotas holds one token bucket for each class and principal.
type Quotas struct {
	what    string
	rates   [classCount]rate.Limit
	mu      sync.RWMutex
	buckets map[string]*[classCount]*rate.Limiter
	shared  *[classCount]*rate.Limiter
	swept   time.Time
}

// NewQuotas makes the quotas of some rates; what stands before "calls" in errors.
func NewQuotas(l Limits, what string) *Quotas {
	q := &Quotas{what: what, buckets: map[string]*[classCount]*rate.Limiter{}}
	q.rates = [classCount]rate.Limit{ClassRead: rate.Limit(l.ReadRate), ClassWrite: rate.Limit(l.WriteRate), ClassOpen: rate.Limit(l.OpenRate), ClassFree: rate.Inf}
	q.shared = q.fresh()
	return q
}

func (q *Quotas) fresh() *[classCount]*rate.Limiter {
	var b [classCount]*rate.Limiter
	for c := range b {
		// A burst of one second's worth, and at least one call.
		b[c] = rate.NewLimiter(q.rates[c], max(1, int(min(float64(q.rates[c]), 1<<30))))
	}
	return &b
}

func (q *Quotas) of(principal string) *[classCount]*rate.Limiter {
	q.mu.RLock()
	b := q.buckets[principal]
	q.mu.RUnlock()
	if b != nil {
		return b
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.buckets[principal]; b != nil {
		return b
	}
	if len(q.buckets) >= maxPrincipals {
		if q.sweep(time.Now()); len(q.buckets) >= maxPrincipals {
			return q.shared
		}
	}
	b = q.fresh()
	q.buckets[principal] = b
	return b
}

// sweep forgets the buckets that are full: new ones are the same.
func (q *Quotas) sweep(now time.Time) {
	if now.Sub(q.swept) < sweepEvery {
		return
	}
	q.swept = now
	for name, b := range q.buckets {
		if full(b, now) {
			delete(q.buckets, name)
		}
	}
}

func full(b *[classCount]*rate.Limiter, now time.Time) bool {
	for c := range ClassFree {
		if b[c].TokensAt(now) < float64(b[c].Burst()) {
			return false
		}
	}
	return true
}

// Take charges one call. A principal over its rate is told when to come again; nothing waits here.
func (q *Quotas) Take(c Class, principal string) error {
	if c == ClassFree || q.of(principal)[c].Allow() {
		return nil
	}
	return q.busy(c, principal)
}

// Peek says what Take would, and charges nothing.
func (q *Quotas) Peek(c Class, principal string) error {
	if c == ClassFree || q.of(principal)[c].Tokens() >= 1 {
		return nil
	}
	return q.busy(c, principal)
}

func (q *Quotas) busy(c Class, principal string) error {
	perSecond := float64(q.rates[c])
	return fault.New(fault.Busy, "%q exceeded its quota of %g %s%s calls per second", principal, perSecond, q.what, c).
		WithRetryAfter(time.Duration(float64(time.Second) / perSecond))
}

// watchCounts bounds the watches that a principal has open on this node.
type watchCounts struct {
	limit int
	mu    sync.Mutex
	open  map[string]int
}

func newWatchCounts(limit int) *watchCounts {
	return &watchCounts{limit: limit, open: map[string]int{}}
}

// enter takes a place for a watch of a principal, which leave gives back.
func (w *watchCounts) enter(principal string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[principal] >= w.limit {
		return fault.New(fault.Busy, "%q has reached the limit of %d open watches on this node", principal, w.limit).
			WithHint("close some watches, or use a single watch on a common prefix").WithRetryAfter(time.Second)
	}
	w.open[principal]++
	return nil
}

// leave gives a place back.
func (w *watchCounts) leave(principal string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[principal]--; w.open[principal] == 0 {
		delete(w.open, principal)
	}
}

// all counts the watches of all principals.
func (w *watchCounts) all() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, open := range w.open {
		n += open
	}
	return n
}
