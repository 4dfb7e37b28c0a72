package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// Bounds of grouping. A group is what was queued while the group before it was in flight. With secondGroup operations queued
// a second one is proposed, so that one is synced while the other is applied. With fewer it would only make groups smaller (ADR 0017).
const (
	defaultMaxGroups = 2
	secondGroup      = 96
	maxGroupOps      = 512
	maxGroupBytes    = 256 << 10
	maxQueuedOps     = 16 << 10
	maxQueuedBytes   = 64 << 20

	// defaultTimeout is how long an operation without a deadline is tried; maxTimeout bounds those with one.
	defaultTimeout = 10 * time.Second
	maxTimeout     = time.Minute

	// firstRetry is when a group without an answer is proposed again although the leader did not change: its message may
	// be lost. It doubles up to lastRetry.
	firstRetry = 500 * time.Millisecond
	lastRetry  = 4 * time.Second
	// maxAttempts bounds the proposals of one group that are in flight.
	maxAttempts = 8
	// busyPause is the wait after Dragonboat said that too much is queued in the log.
	busyPause = 5 * time.Millisecond
	// leaderPause bounds the wait for a leader before trying again.
	leaderPause = 50 * time.Millisecond
)

// The states of a pending operation.
const (
	opQueued   int32 = iota // never proposed
	opGrouped               // part of a group that may be in the log
	opAnswered              // its caller has an answer, or left
)

// pending is an operation that a caller waits for.
type pending struct {
	op       record.Op
	size     int
	ctx      context.Context // of the caller; only reap looks at it
	deadline time.Time
	state    atomic.Int32
	// The answer goes to done, or to notify if no goroutine waits for it.
	done   chan answer
	notify func(record.Result, error)
}

// answer ends the wait of the caller, unless it has ended.
func (p *pending) answer(a answer) {
	if p.state.Swap(opAnswered) != opAnswered {
		p.deliver(a)
	}
}

func (p *pending) deliver(a answer) {
	if p.notify != nil {
		p.notify(a.result, a.err)
	} else {
		p.done <- a
	}
}

type answer struct {
	result record.Result
	err    error
}

// grouper puts operations into the log: in groups, again when a group was lost, and each exactly once.
type grouper struct {
	log         groupLog
	replica     uint64
	boot        uint64
	secondGroup int // queued operations from which on a second group is proposed
	slog        *slog.Logger
	metrics     *metrics
	leader      *leaderCell
	proposers   []*proposer // never changes
	answers     sync.Pool   // empty channels for pending.done

	mu         sync.Mutex
	queues     [queueCount]queue
	sequence   uint64   // of the newest group
	inFlight   []uint64 // sequences of groups
	groupEnded sync.Cond
	stopping   bool
	held       bool // see hold
	reaper     reaper
	// pacer sets due when another group may follow those in flight, however small it is. It is nil within a region.
	pacer *time.Timer
	due   bool
}

func newGrouper(replica, boot uint64, maxGroups int, log *slog.Logger, m *metrics, leader *leaderCell) *grouper {
	if maxGroups == 0 {
		maxGroups = defaultMaxGroups
	}
	g := &grouper{replica: replica, boot: boot, secondGroup: secondGroup, slog: log, metrics: m, leader: leader}
	g.groupEnded.L = &g.mu
	g.reaper.reap = g.reap
	g.answers.New = func() any { return make(chan answer, 1) }
	g.addProposers(maxGroups)
	return g
}

// propose queues one operation and waits for its result.
func (g *grouper) propose(ctx context.Context, op record.Op) (record.Result, error) {
	p := &pending{op: op, ctx: ctx, done: g.answers.Get().(chan answer)}
	defer g.answers.Put(p.done) // the state of p allows only one answer
	if err := g.submit(p); err != nil {
		return record.Result{}, err
	}
	a := <-p.done // reap answers when the caller's context or deadline ends: one timer for all callers
	return a.result, a.err
}

// submit queues an operation. Unless it returns an error, the operation gets exactly one answer.
func (g *grouper) submit(p *pending) error {
	if err := p.ctx.Err(); err != nil {
		return g.notProposed(err)
	}
	if g.leader.outage() {
		return g.leader.noWrite()
	}
	p.size = opSize(&p.op)
	if limit := record.MaxBytes([]record.Op{p.op}); p.size > limit {
		return fault.New(fault.TooLarge, "an operation of %d bytes exceeds the limit of %d", p.size, limit)
	}
	now := time.Now()
	p.deadline = now.Add(g.leader.timeout.Extend(defaultTimeout, 3))
	if deadline, bounded := p.ctx.Deadline(); bounded {
		p.deadline = minTime(answerBy(deadline, now), now.Add(maxTimeout))
	}
	return g.enqueue(p, now)
}

// flush has the submitted operations proposed.
func (g *grouper) flush() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wake()
}

// notProposed is the error for an operation that was still queued at its end.
func (g *grouper) notProposed(cause error) error {
	switch {
	case errors.Is(cause, context.Canceled):
		return fault.Wrap(fault.Canceled, cause, "the write was canceled before it was proposed")
	case !g.leader.known():
		return g.leader.noWrite()
	default:
		return fault.Wrap(fault.Deadline, cause, "the write timed out before it was proposed; nothing was changed")
	}
}

// outcomeUnknown is the error for an operation that may be in the log.
func (g *grouper) outcomeUnknown(cause error) error {
	text := "the write was proposed, but timed out waiting for the result"
	if !g.leader.known() {
		text += "; " + g.leader.cause()
	}
	return fault.Wrap(fault.OutcomeUnknown, cause, "%s", text).WithHint("retry with the same request id")
}

func (g *grouper) enqueue(p *pending, now time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	ops, bytes := 0, p.size
	for i := range g.queues {
		ops += g.queues[i].len()
		bytes += g.queues[i].bytes
	}
	switch {
	case g.stopping:
		return errStopping
	case ops >= maxQueuedOps || bytes > maxQueuedBytes:
		g.metrics.busy()
		return fault.New(fault.Busy, "%d writes are already queued; nothing was changed", ops).WithRetryAfter(100 * time.Millisecond)
	}
	g.queueOf(&p.op, p.size).push(p)
	g.reaper.arm(now, minTime(p.deadline, now.Add(reapEvery)))
	if p.notify == nil {
		g.wake()
	}
	return nil
}

// run puts groups into the log until ctx ends. What is queued then is refused; the outcome of what is in flight is unknown.
func (g *grouper) run(ctx context.Context, log groupLog) {
	g.log = log
	stop := context.AfterFunc(ctx, func() {
		g.refuse()
		g.leaderChanged() // proposers that wait for an answer look at ctx
	})
	defer stop()
	var proposers sync.WaitGroup
	for _, p := range g.proposers {
		proposers.Go(func() { p.run(ctx) })
	}
	proposers.Wait()
	g.refuse()
}

// refuse takes no further operation and answers those that are queued.
func (g *grouper) refuse() {
	g.mu.Lock()
	g.stopping = true
	var queued []*pending
	for i := range g.queues {
		queued = append(queued, g.queues[i].takeAll()...)
	}
	g.wakeAll()
	g.mu.Unlock()
	for _, p := range queued {
		p.answer(answer{err: errStopping})
	}
}

// drain refuses new operations and waits until those in flight are answered, or ctx ends.
func (g *grouper) drain(ctx context.Context) {
	g.refuse()
	g.awaitInFlight(ctx)
}

// hold proposes no new group until the leader changes, or limit is over, and waits until those in flight are answered, or ctx
// ends. New operations queue meanwhile.
func (g *grouper) hold(ctx context.Context, limit time.Duration) {
	g.mu.Lock()
	g.held = true
	g.mu.Unlock()
	time.AfterFunc(limit, g.release)
	g.awaitInFlight(ctx)
}

func (g *grouper) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held {
		g.held = false
		g.wakeAll()
	}
}

// awaitInFlight waits until no group is in flight, or ctx ends.
func (g *grouper) awaitInFlight(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.groupEnded.Broadcast()
	})
	defer stop()
	g.mu.Lock()
	defer g.mu.Unlock()
	for len(g.inFlight) > 0 && ctx.Err() == nil {
		g.groupEnded.Wait()
	}
}

// leaderChanged has every proposer look again: those with a group propose it to the new leader.
func (g *grouper) leaderChanged() {
	if g.leader.known() {
		g.mu.Lock()
		g.held = false
		g.wakeAll()
		g.mu.Unlock()
	}
	for _, p := range g.proposers {
		lifecycle.Wake(p.wake)
	}
}

// nextGroup waits until a queue has a group and takes it into ops, which it reuses; nil when the grouper stops.
func (g *grouper) nextGroup(q *queue, ops []*pending) ([]*pending, uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ops = ops[:0]
	for len(ops) == 0 { // the callers of all that was queued may have left
		for !g.hasGroup(q) && !g.stopping {
			q.ready.Wait()
		}
		if g.stopping {
			return nil, 0
		}
		ops = q.take(ops)
	}
	q.busy++
	g.pace(q)
	g.sequence++
	g.inFlight = append(g.inFlight, g.sequence)
	g.reaper.add(g.sequence, ops)
	g.wake() // for what did not fit
	return ops, g.sequence
}

// windowFull reports whether another group would push the oldest one in flight out of the proposer window in the state: if
// that one had to be proposed again, the state could not tell whether it was applied.
func (g *grouper) windowFull() bool {
	return len(g.inFlight) > 0 && g.sequence+1-slices.Min(g.inFlight) >= record.WindowSize
}

// endGroup ends a group. Operations given back never reached the log: they go to the head of the queue.
func (g *grouper) endGroup(q *queue, sequence uint64, back []*pending) {
	g.mu.Lock()
	defer g.mu.Unlock()
	q.busy--
	g.reaper.remove(sequence)
	g.inFlight = slices.DeleteFunc(g.inFlight, func(s uint64) bool { return s == sequence })
	g.groupEnded.Broadcast()
	again := back[:0:0]
	for _, p := range back {
		if p.state.CompareAndSwap(opGrouped, opQueued) {
			again = append(again, p)
		}
	}
	if g.stopping {
		for _, p := range again {
			p.answer(answer{err: errStopping})
		}
		return
	}
	if len(again) > 0 {
		q.pushFront(again)
	}
	g.wake()
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
