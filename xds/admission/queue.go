// Package admission paces the work of opening xDS streams, so that a server stays responsive when all its proxies
// connect at once.
//
// A stream needs a turn to open its session, and one for the first response of each type. There are as many turns as cores.
// Nobody holds a turn while waiting for a client. New streams are also limited in their rate, and tenants take turns.
package admission

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// lease is how long a turn counts. One that takes longer probably waits for something, such as a KMS.
const lease = 250 * time.Millisecond

// Queue hands out turns. It is safe for concurrent use.
type Queue struct {
	maxWait time.Duration

	mu      sync.Mutex
	free    int
	rate    *rate.Limiter
	timer   *time.Timer // runs while the next new stream waits only for the rate
	opened  []*waiter   // streams that have a session; they go first
	tenants []*line     // those with new streams, the next one first
	lines   map[string]*line
	waiting int // new streams
}

// line has the new streams of one tenant, oldest first.
type line struct {
	tenant  string
	waiters []*waiter
	waiting int // without those that gave up
}

type waiter struct {
	turn          chan struct{}
	granted, gone bool
}

// New returns a queue with some turns that admits perSecond new streams, and as many at once.
func New(turns int, perSecond float64, maxWait time.Duration) *Queue {
	burst := int(min(max(1, perSecond), math.MaxInt32))
	return &Queue{maxWait: maxWait, free: turns, rate: rate.NewLimiter(rate.Limit(perSecond), burst), lines: map[string]*line{}}
}

// Waiting returns the number of new streams that wait.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}

// Enter waits for the turn of a new stream. It fails at once if the rate would make it wait longer than maxWait. Time that
// passes because the server is slow does not count. done gives the turn back, and may be called more than once.
func (q *Queue) Enter(ctx context.Context, tenant string) (done func(), err error) {
	q.mu.Lock()
	l := q.lines[tenant]
	if l == nil {
		l = &line{tenant: tenant}
	}
	if q.tooLong(l) {
		q.mu.Unlock()
		return nil, fault.New(fault.Busy, "too many new streams").WithHint("try again later, or use another server")
	}
	if q.lines[tenant] == nil {
		q.lines[tenant], q.tenants = l, append(q.tenants, l)
	}
	w := &waiter{turn: make(chan struct{})}
	l.waiters = append(l.waiters, w)
	l.waiting++
	q.waiting++
	q.dispatch()
	q.mu.Unlock()
	return q.await(ctx, w, l)
}

// tooLong reports whether one more stream in a line would wait longer than maxWait.
func (q *Queue) tooLong(l *line) bool {
	room := q.rate.Tokens() + q.maxWait.Seconds()*float64(q.rate.Limit())
	if float64(q.waiting+1) <= room {
		return false
	}
	position := 1
	for _, other := range q.tenants {
		position += min(other.waiting, l.waiting+1)
	}
	return float64(position) > room
}

// Continue waits for a further turn of a stream that has entered.
func (q *Queue) Continue(ctx context.Context) (done func(), err error) {
	w := &waiter{turn: make(chan struct{})}
	q.mu.Lock()
	q.opened = append(q.opened, w)
	q.dispatch()
	q.mu.Unlock()
	return q.await(ctx, w, nil)
}

func (q *Queue) await(ctx context.Context, w *waiter, l *line) (done func(), err error) {
	if !lifecycle.Await(ctx, w.turn) {
		if q.leave(w, l) {
			return nil, ctx.Err()
		}
	}
	release := sync.OnceFunc(func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.free++
		q.dispatch()
	})
	expiry := time.AfterFunc(lease, release)
	return func() {
		expiry.Stop()
		release()
	}, nil
}

// leave ends a wait. It returns false if the waiter has got its turn.
func (q *Queue) leave(w *waiter, l *line) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.gone = !w.granted; w.gone && l != nil {
		l.waiting--
		q.waiting--
		if len(l.waiters) > 2*l.waiting {
			l.waiters = slices.DeleteFunc(l.waiters, func(w *waiter) bool { return w.gone })
		}
	}
	return w.gone
}

// dispatch hands out the free turns. The caller holds mu.
func (q *Queue) dispatch() {
	for q.free > 0 {
		w := pop(&q.opened)
		if w == nil {
			w = q.nextNew()
		}
		if w == nil {
			return
		}
		q.free--
		w.granted = true
		close(w.turn)
	}
}

// nextNew returns the next new stream if the rate allows one, or nil.
func (q *Queue) nextNew() *waiter {
	if q.waiting == 0 {
		return nil
	}
	if !q.rate.Allow() {
		q.wakeAfter(time.Duration((1 - q.rate.Tokens()) / float64(q.rate.Limit()) * float64(time.Second)))
		return nil
	}
	for {
		l := q.tenants[0]
		q.tenants = q.tenants[1:]
		w := pop(&l.waiters)
		if w != nil {
			l.waiting--
			q.waiting--
		}
		if l.waiting > 0 {
			q.tenants = append(q.tenants, l)
		} else {
			delete(q.lines, l.tenant)
		}
		if w != nil {
			return w
		}
	}
}

func (q *Queue) wakeAfter(d time.Duration) {
	if q.timer != nil {
		return
	}
	q.timer = time.AfterFunc(max(d, time.Millisecond), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.timer = nil
		q.dispatch()
	})
}

// pop removes and returns the first waiter that has not given up, or nil.
func pop(list *[]*waiter) *waiter {
	for len(*list) > 0 {
		w := (*list)[0]
		(*list)[0], *list = nil, (*list)[1:]
		if !w.gone {
			return w
		}
	}
	return nil
}
