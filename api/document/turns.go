package document

import (
	"context"
	"sync"

	"supercluster/internal/base/fault"
)

// maxCallsPerCaller limits the running and waiting calls of one caller, each of which holds its text.
const maxCallsPerCaller = 8

// Turns runs the calls of each caller one after another, so that no caller occupies every parser.
// The zero value is ready to use.
type Turns struct {
	mu      sync.Mutex
	callers map[string]*queue
}

type queue struct {
	calls   int
	running chan struct{}
}

// Take waits for the caller's turn, which lasts until done is called.
func (t *Turns) Take(ctx context.Context, caller string) (done func(), err error) {
	q, calls := t.add(caller, 1)
	if calls > maxCallsPerCaller {
		t.add(caller, -1)
		return nil, fault.New(fault.Busy, "a caller can have at most %d parse requests in progress", maxCallsPerCaller).
			WithHint("wait for the earlier requests to finish")
	}
	select {
	case q.running <- struct{}{}:
		return func() { <-q.running; t.add(caller, -1) }, nil
	case <-ctx.Done():
		t.add(caller, -1)
		return nil, ctx.Err()
	}
}

func (t *Turns) add(caller string, n int) (q *queue, calls int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.callers == nil {
		t.callers = map[string]*queue{}
	}
	if q = t.callers[caller]; q == nil {
		q = &queue{running: make(chan struct{}, 1)}
		t.callers[caller] = q
	}
	if q.calls += n; q.calls == 0 {
		delete(t.callers, caller)
	}
	return q, q.calls
}
