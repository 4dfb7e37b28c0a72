package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// readRetry is how long a ReadIndex may take before another one is sent: its message may be lost. Later attempts wait up to
// four times as long, or reads would never succeed over a link that is slower than expected.
const readRetry = 250 * time.Millisecond

// reads makes the local state cover every write that was acknowledged before a read arrived. One ReadIndex is in flight for all
// readers; readers that arrive meanwhile share the next one, since the leader may have answered the first already. Between regions,
// several lanes each have one in flight, so that a read does not wait for the round trip of another.
type reads struct {
	leader  *leaderCell
	lanes   []*readLane // never changes after run has begun
	metrics *metrics

	// fresh is the time at which the newest answered ReadIndex was sent.
	fresh atomic.Pointer[time.Time]
	// busy counts the lanes that serve a batch.
	busy atomic.Int64

	mu    sync.Mutex
	next  *readBatch
	begin chan struct{} // next was made
	ended bool          // no reader is let in
}

// readBatch is the readers that share one ReadIndex.
type readBatch struct {
	done     chan struct{}
	err      error
	deadline time.Time // the latest one of its readers
}

func newReads(leader *leaderCell, m *metrics) *reads {
	r := &reads{leader: leader, metrics: m, begin: make(chan struct{}, 1)}
	r.addLanes(1)
	return r
}

// distantLanes is how many more ReadIndex requests are in flight between regions.
const distantLanes = 47

// readLane serves one batch at a time.
type readLane struct {
	*reads
	woken chan struct{} // the leader changed, or run ends
}

func (r *reads) addLanes(n int) {
	for range n {
		r.lanes = append(r.lanes, &readLane{reads: r, woken: make(chan struct{}, 1)})
	}
}

// linearize waits until the local state covers every write acknowledged before the call.
func (r *reads) linearize(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return r.notKnown(err)
	}
	if r.leader.outage() {
		return r.leader.noRead()
	}
	now := time.Now()
	deadline := now.Add(r.leader.timeout.Extend(defaultTimeout, 3))
	if d, ok := ctx.Deadline(); ok {
		deadline = minTime(answerBy(d, now), now.Add(maxTimeout))
	}
	batch, err := r.join(deadline)
	if err != nil {
		return err
	}
	// The batch may go on for readers with later deadlines.
	timer := time.NewTimer(deadline.Sub(now))
	defer timer.Stop()
	select {
	case <-batch.done:
		return batch.err
	case <-timer.C:
		return r.notKnown(context.DeadlineExceeded)
	case <-ctx.Done():
		return r.notKnown(ctx.Err())
	}
}

// join adds a reader to the next batch.
func (r *reads) join(deadline time.Time) (*readBatch, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return nil, errStopping
	}
	if r.next == nil {
		r.next = &readBatch{done: make(chan struct{})}
		lifecycle.Wake(r.begin)
	}
	if deadline.After(r.next.deadline) {
		r.next.deadline = deadline
	}
	return r.next, nil
}

// notKnown is the error for a read that did not learn its index.
func (r *reads) notKnown(cause error) error {
	if fault.KindOf(cause) == fault.Deadline && !r.leader.known() {
		return r.leader.noRead()
	}
	return fault.Wrap(fault.KindOf(cause), cause, "timed out waiting for the read index")
}

// wake ends the wait for an answer or a pause, so that a ReadIndex is sent again.
func (r *reads) wake() {
	for _, lane := range r.lanes {
		lifecycle.Wake(lane.woken)
	}
}

// run serves batches until ctx ends.
func (r *reads) run(ctx context.Context, log groupLog) {
	var lanes sync.WaitGroup
	for _, lane := range r.lanes {
		lanes.Go(func() { lane.serveAll(ctx, log) })
	}
	lanes.Wait()
}

func (r *readLane) serveAll(ctx context.Context, log groupLog) {
	for {
		select {
		case <-ctx.Done():
		case <-r.begin:
			if busy := r.busy.Load(); busy > 0 { // let the batch grow
				lifecycle.Sleep(ctx, time.Duration(busy)*distantPace)
			}
		}
		r.mu.Lock()
		batch := r.next
		r.next = nil
		r.ended = ctx.Err() != nil
		r.mu.Unlock()
		if batch != nil {
			r.busy.Add(1)
			batch.err = r.serve(ctx, log, batch)
			r.busy.Add(-1)
			close(batch.done)
		}
		if ctx.Err() != nil && r.close() {
			return
		}
	}
}

// close lets no reader in, and reports whether none waits.
func (r *reads) close() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	return r.next == nil
}

// serve sends a ReadIndex for a batch until one is answered.
func (r *readLane) serve(ctx context.Context, log groupLog, batch *readBatch) error {
	first := r.leader.timeout.Extend(readRetry, 0.5)
	for patience := first; ctx.Err() == nil; {
		left := time.Until(batch.deadline)
		if left <= 0 || r.leader.outage() {
			return r.notKnown(context.DeadlineExceeded)
		}
		started := time.Now()
		a, err := log.readIndex(max(left, minTimeout))
		if err != nil {
			switch refusalOf(err) {
			case refusedStopped:
				return errStopping
			case refusedForGood:
				return fault.Wrap(fault.Internal, err, "the Raft log rejected a read")
			case refusedBusy:
				r.pause(ctx, busyPause)
			default:
				r.pause(ctx, leaderPause)
			}
			continue
		}
		if r.await(ctx, a, min(patience, left)) {
			r.confirm(started)
			r.metrics.read(time.Since(started))
			return nil
		}
		if !r.leader.known() {
			patience = first
		} else if time.Since(started) >= patience {
			patience = min(2*patience, 4*first)
		}
	}
	return errStopping
}

// await waits for one ReadIndex; false when another one should be sent. Dragonboat times out the one that is left.
func (r *readLane) await(ctx context.Context, a attempt, within time.Duration) bool {
	timer := time.NewTimer(within)
	defer timer.Stop()
	stop := context.AfterFunc(ctx, r.wake)
	defer stop()
	reply, ok := a.await(r.woken, timer.C)
	switch {
	case ok && reply.kind == replyDone:
		return true
	case ok && !r.leader.known():
		r.pause(ctx, leaderPause)
	case ok:
		r.pause(ctx, busyPause) // the leader has not committed an entry of its term yet
	}
	return false
}

func (r *readLane) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-r.woken:
	case <-timer.C:
	}
}

// confirm notes that a ReadIndex has been answered. The lanes can finish in any order.
func (r *reads) confirm(sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last := r.fresh.Load(); last == nil || sent.After(*last) {
		r.fresh.Store(&sent)
	}
}

// age is the time since this node was last known to have every acknowledged write; false when it never was.
func (r *reads) age() (time.Duration, bool) {
	at := r.fresh.Load()
	if at == nil {
		return 0, false
	}
	return time.Since(*at), true
}
