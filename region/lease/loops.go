package lease

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	// pace is how often the loops look for work while leases exist.
	pace      = 100 * time.Millisecond
	tickEvery = time.Second
	// maxTick is at most the smallest slack, because a tick can include time from before a grant or a renewal.
	maxTick = record.MinLeaseSlack
	// expireAtOnce bounds the expiries in flight, so that other writes get their turn.
	expireAtOnce   = 256
	proposeTimeout = 5 * time.Second
)

// ExpiryActor is the writer of the revisions in which leases expire.
const ExpiryActor = "lease expiry"

// pause waits for the next round of a loop. Without leases, only a wake ends it. It returns false when
// the term has ended.
func (t *term) pause(woken <-chan struct{}) bool {
	t.mu.Lock()
	idle := len(t.leases.byKey) == 0 && !t.urgent
	t.mu.Unlock()
	var elapsed <-chan time.Time
	if !idle {
		elapsed = time.After(pace)
	}
	select {
	case <-t.ended:
		return false
	case <-woken:
	case <-elapsed:
	}
	return true
}

func (t *term) propose(ctx context.Context, op record.Op) (record.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, election.Of(t.node).Extend(proposeTimeout, 1))
	defer cancel()
	return t.node.Propose(ctx, op)
}

// keepTime advances the state clock and writes renewals, while leases exist.
func (t *term) keepTime(ctx context.Context) {
	for t.pause(t.wakeClock) {
		t.mu.Lock()
		delta := t.now() - t.ticked
		tick := record.Tick{Term: t.number, Sequence: t.clock.Sequence + 1, DeltaNanos: min(delta, maxTick)}
		due, urgent := delta >= int64(tickEvery) && len(t.leases.byKey) > 0, t.urgent
		if due && t.ticking.IsZero() {
			t.ticking = t.read
		}
		t.mu.Unlock()
		if !due && !urgent {
			continue
		}
		if due {
			t.tick(ctx, tick)
		}
		t.renew(ctx)
		select { // at most ten rounds a second
		case <-t.ended:
		case <-time.After(pace):
		}
	}
}

// tick proposes a tick, and notes whether the clock has advanced, by this tick or by an earlier attempt.
func (t *term) tick(ctx context.Context, tick record.Tick) {
	if _, err := t.propose(ctx, record.Op{Type: record.OpTick, Tick: &tick}); err != nil {
		t.log.Debug("a tick of the state clock failed", "error", err)
	}
	clock, err := t.readClock()
	if err != nil || clock.Term != t.number || clock.Sequence < tick.Sequence {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clock = clock
	t.restartTick()
}

// renew writes new deadlines for the leases that need them. After a failure, the waiting keep-alives find
// the old deadlines and ask again.
func (t *term) renew(ctx context.Context) {
	t.mu.Lock()
	entries, done := t.renewals, t.renewed
	t.renewals, t.urgent, t.renewed = nil, false, make(chan struct{})
	keys := make([]record.LeaseKey, len(entries))
	for i, e := range entries {
		keys[i], e.renewing = e.key, false
	}
	t.mu.Unlock()
	defer close(done)
	for chunk := range slices.Chunk(keys, record.MaxRenewals) {
		if _, err := t.propose(ctx, record.Op{Type: record.OpRenew, Renew: &record.Renew{Term: t.number, Leases: chunk}}); err != nil {
			t.log.Debug("a renewal of leases failed", "error", err)
			return
		}
		t.counts.renewals.Add(int64(len(chunk)))
	}
}

// expire ends the leases that are overdue.
func (t *term) expire(ctx context.Context) {
	var due []*entry
	for t.pause(t.wakeExpiry) {
		for {
			if due = t.takeDue(due); len(due) == 0 {
				break
			}
			if due = t.revoke(ctx, due); len(due) > 0 {
				break
			}
		}
	}
}

// takeDue adds overdue leases to those whose expiry must be tried again.
func (t *term) takeDue(failed []*entry) []*entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	due := slices.Concat(failed, t.leases.takeDue(t.now(), expireAtOnce-len(failed)))
	if t.proposing = len(due) > 0; t.proposing {
		t.oldest = due[0].due
	}
	return due
}

// revoke proposes the expiry of leases together, and returns those that must be tried again.
func (t *term) revoke(ctx context.Context, due []*entry) (failed []*entry) {
	var proposals sync.WaitGroup
	errs := make([]error, len(due))
	for i, e := range due {
		proposals.Go(func() {
			_, errs[i] = t.propose(ctx, record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{
				Lease: e.key, Term: t.number, Generation: e.generation, Writer: record.Writer{Actor: ExpiryActor},
			}})
		})
	}
	proposals.Wait()
	for i, err := range errs {
		if err == nil {
			t.counts.expiries.Add(1)
		} else if !fault.Is(err, fault.NotFound) {
			failed = append(failed, due[i])
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.expired)
	t.expired, t.proposing = make(chan struct{}), len(failed) > 0
	return failed
}
