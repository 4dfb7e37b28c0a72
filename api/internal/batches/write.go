package batches

import (
	"context"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// Write is a write that has been accepted, and the context of its call. The context gets a timer and a channel only
// when something waits for it, which most writes never do.
type Write struct {
	*pb.BatchedWrite
	// Deferrable is set if the write shares its goroutine with others, and may end in Continue.
	Deferrable bool
	// OmitConfig is set if the stream has batch.OmitHeader.
	OmitConfig bool

	session  *session
	deadline time.Time // zero if there is none

	mu       sync.Mutex
	canceled bool
	awaited  context.Context // nil until it is needed
	stop     context.CancelFunc
}

// Continue runs the rest of a deferred write in another goroutine. It does not block.
func (w *Write) Continue(rest func()) { w.session.finishing.add(rest) }

// Finish sets the result of the write. It must be called exactly once, by Service.Call or the function for Continue.
func (w *Write) Finish(response []byte, err error) {
	w.cancel()
	result := &pb.BatchedResult{Id: w.Id, Response: response}
	if err != nil {
		result.Response, result.Status = nil, encode(err)
	}
	w.session.finish(result)
}

// Deadline implements context.Context.
func (w *Write) Deadline() (time.Time, bool) { return w.deadline, !w.deadline.IsZero() }

// Value implements context.Context.
func (w *Write) Value(key any) any { return w.session.base.Value(key) }

// Detach lets the writes behind this one go on without it. A write that waits for its context need not call it.
func (w *Write) Detach() {
	if w.Deferrable {
		w.session.starting.spread()
		w.session.finishing.spread()
	}
}

// Done implements context.Context. Its caller is about to wait.
func (w *Write) Done() <-chan struct{} {
	w.Detach()
	return w.await().Done()
}

// Err implements context.Context.
func (w *Write) Err() error {
	w.mu.Lock()
	live := w.awaited == nil && !w.canceled && (w.deadline.IsZero() || time.Until(w.deadline) > 0)
	w.mu.Unlock()
	if live {
		return nil
	}
	return w.await().Err()
}

// AfterFunc lets package context derive contexts without a goroutine for each.
func (w *Write) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(w.await(), f) }

// await returns an ordinary context with the deadline and the cancellation of the write.
func (w *Write) await() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.awaited != nil {
		return w.awaited
	}
	if w.deadline.IsZero() || w.canceled {
		w.awaited, w.stop = context.WithCancel(context.Background())
	} else {
		w.awaited, w.stop = context.WithDeadline(context.Background(), w.deadline)
	}
	if w.canceled {
		w.stop()
	}
	return w.awaited
}

func (w *Write) cancel() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.canceled = true
	if w.stop != nil {
		w.stop()
	}
}
