package core

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// stopGrace is how long a watch that is ending waits for the result of a send in flight.
const stopGrace = 500 * time.Millisecond

// Revisioned is a message of a watch. The client has every change up to its revision.
type Revisioned interface{ GetRevision() uint64 }

// Receiver is the client at the end of a watch.
type Receiver[M Revisioned] interface{ Send(M) error }

// sender is the sender of WatchService.
type sender = timedSender[*pb.WatchResponse]

// ServeWatch runs a watch with its own type of messages, which the caller has been authorized for. It applies
// the quotas and the send timeout of all watches. first is the first revision that the client needs, if known.
func ServeWatch[M Revisioned](client context.Context, w *Watches, c *Caller, tenant string, to Receiver[M], first uint64,
	run func(ctx context.Context, send func(M) error) error,
) error {
	if err := w.counts.enter(c.Principal.Name); err != nil {
		return err
	}
	defer w.counts.leave(c.Principal.Name)
	release, err := w.tenants.OpenWatch(c, tenant)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := UntilStop(client, w.cfg.Stopping, nil)
	defer cancel()
	out := newSender(ctx, to, w.cfg.Limits.SendTimeout, first)
	defer out.close()
	err = run(ctx, out.send)
	return w.end(client, out.resume, err)
}

// timedSender sends the messages of one watch, each within a time. gRPC has no deadline for one send, so sends run in
// their own goroutine. When one is late the handler returns without it: that ends the stream, and the end of the
// stream ends the send.
type timedSender[M Revisioned] struct {
	ctx     context.Context
	to      Receiver[M]
	timeout time.Duration
	timer   *time.Timer
	queue   chan M     // unbuffered: the store's log is the queue
	done    chan error // one result for each message taken from queue
	late    bool
	last    time.Time // when the last message was sent
	// resume is the revision after the last one that was sent.
	resume uint64
}

func newSender[M Revisioned](ctx context.Context, to Receiver[M], timeout time.Duration, first uint64) *timedSender[M] {
	w := &timedSender[M]{
		ctx: ctx, to: to, timeout: timeout, timer: time.NewTimer(timeout), last: time.Now(), resume: first,
		queue: make(chan M), done: make(chan error, 1),
	}
	w.timer.Stop()
	go w.run()
	return w
}

func (w *timedSender[M]) run() {
	for msg := range w.queue {
		w.done <- w.to.Send(msg)
	}
	close(w.done)
}

// send sends one message, or fails with SlowConsumer and the revision to resume from.
func (w *timedSender[M]) send(msg M) error {
	w.timer.Reset(w.timeout)
	defer w.timer.Stop()
	w.queue <- msg // run is waiting: it took the result of the message before
	select {
	case err := <-w.done:
		return w.sent(msg, err)
	case <-w.timer.C:
		w.late = true
		return fault.New(fault.SlowConsumer, "the client did not read for %s", w.timeout).
			WithHint("resume from revision %d", w.resume).WithRevision(w.resume)
	case <-w.ctx.Done():
	}
	// The client may already have the message, in which case it must resume after it.
	w.timer.Reset(stopGrace)
	select {
	case err := <-w.done:
		_ = w.sent(msg, err) // the end of the context explains more than a failed send
	case <-w.timer.C:
		w.late = true
	}
	return w.ctx.Err()
}

// sent records the result of a send, and returns it.
func (w *timedSender[M]) sent(msg M, err error) error {
	if err == nil {
		w.last, w.resume = time.Now(), max(w.resume, msg.GetRevision()+1)
	}
	return err
}

// close ends the goroutine. A late send is left to the end of the stream, which comes with the handler's return.
func (w *timedSender[M]) close() {
	close(w.queue)
	if !w.late {
		<-w.done
	}
}
