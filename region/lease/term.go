package lease

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// maxGap is the most that the leader's clock counts between two readings. A process that was paused
// could not answer keep-alives, so the pause must not count against leases.
const maxGap = 500 * time.Millisecond

// maxStall is for how long the leader's clock runs while a tick or a keep-alive waits for the log. Clients
// get no acknowledgements during a stall, and many send no further keep-alive until they do.
const maxStall = 500 * time.Millisecond

// term is the state of a leader for one Raft term. It is dropped when the term ends.
type term struct {
	node   Node
	log    *slog.Logger
	counts *counts
	number uint64
	ended  <-chan struct{}
	// wakeClock and wakeExpiry tell the two loops that there is work.
	wakeClock, wakeExpiry chan struct{}

	mu     sync.Mutex
	loaded bool
	early  []record.LeaseChange // changes that arrived while the leases were being read
	leases table
	// elapsed is the leader's clock, as of the reading at read.
	elapsed int64
	read    time.Time
	// ticking is when the tick that has not been applied yet was first proposed. confirming is since when
	// the keep-alives that confirms counts have waited without any read ending. Each is zero if nothing waits.
	ticking, confirming time.Time
	confirms            int
	// clock is the state clock. tickedAt and ticked are the real time and the leader's clock from which
	// the next tick counts.
	clock    record.Clock
	tickedAt time.Time
	ticked   int64
	// renewals are the leases to write next. urgent is set if a keep-alive waits for that, until renewed
	// is closed.
	renewals []*entry
	urgent   bool
	renewed  chan struct{}
	// expired is closed and replaced after each round of expiries.
	expired chan struct{}
	// oldest is the due time of the oldest lease whose expiry is being proposed, if proposing is set.
	oldest    int64
	proposing bool
}

func newTerm(k *Keeper, number uint64, ended <-chan struct{}) *term {
	return &term{
		node: k.node, log: k.log, counts: &k.counts, number: number, ended: ended, leases: table{byKey: map[record.LeaseKey]*entry{}},
		wakeClock: make(chan struct{}, 1), wakeExpiry: make(chan struct{}, 1), renewed: make(chan struct{}), expired: make(chan struct{}),
	}
}

// now reads the leader's clock. The caller holds mu.
func (t *term) now() int64 {
	at := time.Now()
	passed := max(at.Sub(t.read)-t.stalled(at), 0)
	t.elapsed, t.read = t.elapsed+int64(min(passed, maxGap)), at
	return t.elapsed
}

// stalled returns for how long the leader's clock has stood still at a time. The caller holds mu.
func (t *term) stalled(at time.Time) (d time.Duration) {
	for _, since := range [...]time.Time{t.ticking, t.confirming} {
		if !since.IsZero() {
			d = max(d, at.Sub(since)-maxStall)
		}
	}
	return d
}

// restartTick makes the next tick count from now. The caller holds mu.
func (t *term) restartTick() {
	t.ticked = t.now()
	t.tickedAt, t.ticking = time.Now(), time.Time{}
}

// confirm performs the linearizable read for a keep-alive.
func (t *term) confirm(ctx context.Context) error {
	t.mu.Lock()
	if t.confirms++; t.confirms == 1 {
		t.confirming = time.Now()
	}
	t.mu.Unlock()
	_, err := t.node.Linearize(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now() // settles the time up to here
	if t.confirms--; t.confirms == 0 {
		t.confirming = time.Time{}
	} else if err == nil {
		t.confirming = t.read
	}
	return err
}

// load reads the stored leases. Each is due at its stored deadline, which covers every keep-alive that
// an earlier leader has acknowledged.
func (t *term) load() error {
	rows, release, err := t.node.Pin()
	if err != nil {
		return err
	}
	defer release()
	clock, err := state.ReadClock(rows)
	if err != nil {
		return err
	}
	if clock.Term != t.number {
		return errNotLeading
	}
	leases := table{byKey: map[record.LeaseKey]*entry{}}
	if err := state.AllLeases(rows, func(l *record.Lease) { leases.add(l, l.Deadline-clock.Now) }); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leases, t.clock, t.read, t.loaded = leases, clock, time.Now(), true
	t.restartTick()
	t.apply(t.early)
	t.early = nil
	return nil
}

func (t *term) applied(changes []record.LeaseChange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loaded {
		t.apply(changes)
	} else {
		t.early = append(t.early, changes...)
	}
}

func (t *term) apply(changes []record.LeaseChange) {
	now := t.now()
	for i := range changes {
		switch l := &changes[i].Lease; changes[i].Type {
		case record.LeaseGranted:
			if len(t.leases.byKey) == 0 { // the state clock stands still without leases
				t.restartTick()
				lifecycle.Wake(t.wakeClock)
				lifecycle.Wake(t.wakeExpiry)
			}
			t.leases.add(l, record.Later(now, l.TTL))
		case record.LeaseRenewed:
			if e := t.leases.byKey[l.LeaseKey]; e != nil {
				e.deadline = l.Deadline
			}
		default:
			t.leases.remove(l.LeaseKey)
		}
	}
}

// answer reports on leases, and renews them if asked to. It responds only after a read that started
// later has shown that this term still owns the state clock.
func (t *term) answer(ctx context.Context, leases []record.LeaseKey, renew bool) ([]Life, error) {
	arrived, ok := t.arrive(leases, renew)
	if !ok {
		return nil, errNotLeading
	}
	var err error
	if renew {
		err = t.confirm(ctx)
	} else {
		_, err = t.node.Linearize(ctx)
	}
	if err != nil {
		return nil, err
	}
	if clock, err := t.readClock(); err != nil {
		return nil, err
	} else if clock.Term != t.number {
		return nil, errNotLeading
	}
	for {
		lives, written := t.report(leases, renew, arrived)
		if written == nil {
			if renew {
				t.counts.answered(lives)
			}
			return lives, nil
		}
		lifecycle.Wake(t.wakeClock)
		select {
		case <-written:
		case <-t.ended:
			return nil, errNotLeading
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// arrive keeps leases from expiring while their keep-alive is confirmed. It returns an upper bound of the
// state clock, which includes the time that the next tick may add.
func (t *term) arrive(leases []record.LeaseKey, renew bool) (stateTime int64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.loaded {
		return 0, false
	}
	now := t.now()
	for _, k := range leases {
		if e := t.leases.live(k); e != nil && renew {
			t.leases.touch(e, now)
		}
	}
	return t.clock.Now + min(int64(time.Since(t.tickedAt)), maxTick), true
}

// report returns the lives of leases. If a keep-alive must wait for a write, it also returns a channel
// that is closed after the next attempt. That is so if the stored deadline does not cover the state time
// at which the keep-alive arrived, or if the lease is expiring: it is reported as gone only once it is.
func (t *term) report(leases []record.LeaseKey, renew bool, arrived int64) (lives []Life, written <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, lives := t.now(), make([]Life, len(leases))
	for i, k := range leases {
		e := t.leases.live(k)
		if e == nil {
			if renew && t.leases.byKey[k] != nil {
				written = t.expired
			}
			continue
		}
		if renew {
			t.leases.touch(e, now)
			spare := e.deadline - record.Later(arrived, e.ttl)
			// Renewing ahead of need lets most renewals wait for the next tick and share its write.
			if spare < record.LeaseSlack(e.ttl)/2 && !e.renewing {
				e.renewing, t.renewals = true, append(t.renewals, e)
			}
			if spare < 0 {
				t.urgent, written = true, t.renewed
			}
		}
		lives[i] = Life{TTL: time.Duration(e.ttl), Remaining: time.Duration(min(max(e.due-now, 0), e.ttl))}
	}
	return lives, written
}

func (t *term) readClock() (record.Clock, error) {
	rows, release, err := t.node.Pin()
	if err != nil {
		return record.Clock{}, err
	}
	defer release()
	return state.ReadClock(rows)
}
