package node

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
)

// proposer puts one group at a time into the log.
type proposer struct {
	g     *grouper
	queue *queue
	wake  chan struct{} // the leader changed, an older attempt ended, or the grouper stops

	ops      []*pending
	entry    record.Entry
	command  []byte
	sequence uint64
	deadline time.Time

	// A group that gets no answer is proposed again. The newest attempt is awaited by commit, older ones by goroutines
	// that report to older until ended is closed.
	newest   attempt
	older    chan reply
	attempts int
	ended    chan struct{}
	// maybeInLog: an attempt ended without an answer.
	maybeInLog bool
}

func (p *proposer) run(ctx context.Context) {
	for {
		ops, sequence := p.g.nextGroup(p.queue, p.ops)
		if ops == nil {
			return
		}
		p.ops, p.sequence = ops, sequence
		if !p.encode() {
			p.g.endGroup(p.queue, sequence, nil)
			continue
		}
		back, why := p.commit(ctx)
		p.g.endGroup(p.queue, sequence, back)
		if back != nil {
			p.pause(ctx, why)
		}
	}
}

// encode makes the entry. An operation that can not be encoded is answered and left out; false when none is left.
func (p *proposer) encode() bool {
	err := p.tryEncode(p.ops)
	if err == nil {
		return true
	}
	good := p.ops[:0]
	for _, op := range p.ops {
		if err := p.tryEncode([]*pending{op}); err != nil {
			op.answer(answer{err: err})
			continue
		}
		good = append(good, op)
	}
	p.ops = good
	if len(good) == 0 {
		return false
	}
	if err := p.tryEncode(good); err != nil { // each fits, all together do not: opSize is wrong
		p.answerAll(answer{err: err})
		return false
	}
	return true
}

func (p *proposer) tryEncode(ops []*pending) error {
	p.entry.Replica, p.entry.Boot, p.entry.Sequence = p.g.replica, p.g.boot, p.sequence
	p.entry.Time = time.Now().UnixNano()
	p.entry.Ops = p.entry.Ops[:0]
	p.deadline = time.Time{}
	for _, op := range ops {
		p.entry.Ops = append(p.entry.Ops, op.op)
		if op.deadline.After(p.deadline) {
			p.deadline = op.deadline
		}
	}
	p.entry.Level = record.LevelNeeded(p.entry.Ops)
	command, err := record.AppendEntry(p.command[:0], &p.entry)
	clear(p.entry.Ops)
	if err != nil {
		return err
	}
	p.command = command
	return nil
}

// commit proposes the group until it is answered, or its deadline is over. When no attempt reached the log it gives the
// operations back, and why, so that they can go with another group.
func (p *proposer) commit(ctx context.Context) (back []*pending, why refusal) {
	p.newest, p.attempts, p.maybeInLog = nil, 0, false
	p.older, p.ended = nil, nil
	defer func() {
		if p.ended != nil {
			close(p.ended)
		}
	}()
	select {
	case <-p.wake: // it was for the group before
	default:
	}
	started := time.Now()
	for again, timeouts := true, 0; ; {
		if again {
			refused, err := p.propose()
			if err != nil {
				if refused == refusedForGood {
					p.answerAll(answer{err: fault.Wrap(fault.Internal, err, "the Raft log rejected a group of writes")})
					return nil, 0
				}
				if p.attempts == 0 && !p.maybeInLog {
					return p.ops, refused
				}
			}
		}
		r, ok := p.await(retry.Pause(p.g.leader.timeout.Extend(firstRetry, 0.5), p.g.leader.timeout.Extend(lastRetry, 1), timeouts+1))
		switch {
		case ok && r.kind == replyDone:
			p.g.metrics.group(len(p.ops), time.Since(started))
			p.answerEach(r.data)
			return nil, 0
		case ok:
			p.attempts--
			p.maybeInLog = p.maybeInLog || r.kind == replyUnknown
			if p.attempts == 0 && !p.maybeInLog {
				return p.ops, refusedNoLeader
			}
			again = p.attempts == 0
			if again {
				p.pause(ctx, refusedNoLeader)
			}
		default:
			// The leader changed, or there was no answer for a while. Without a leader there is nobody to propose to:
			// leaderChanged wakes this proposer when there is one.
			again = p.g.leader.known() && p.attempts < maxAttempts
			timeouts++
		}
		if ctx.Err() != nil || !time.Now().Before(p.deadline) {
			p.answerAll(answer{err: p.g.outcomeUnknown(context.DeadlineExceeded)})
			return nil, 0
		}
	}
}

// propose makes one more attempt.
func (p *proposer) propose() (refusal, error) {
	a, err := p.g.log.propose(p.command, max(time.Until(p.deadline), minTimeout))
	if err != nil {
		return refusalOf(err), err
	}
	if p.newest != nil {
		p.awaitOlder(p.newest)
		p.g.metrics.again()
	}
	p.newest = a
	p.attempts++
	return 0, nil
}

// minTimeout is what Dragonboat is given at least: it refuses less than a tick.
const minTimeout = 50 * time.Millisecond

// awaitOlder goes on waiting for an attempt after a newer one was made. The results come with the attempt that was applied
// first; the state answers the others as duplicates.
func (p *proposer) awaitOlder(a attempt) {
	if p.older == nil {
		p.older = make(chan reply, maxAttempts)
		p.ended = make(chan struct{})
	}
	older, ended, wake := p.older, p.ended, p.wake
	go func() {
		if r, ok := a.await(ended, nil); ok {
			older <- r
			lifecycle.Wake(wake)
		}
	}()
}

// await waits for the outcome of any attempt; false after a wake, or when retry or the deadline is over.
func (p *proposer) await(retry time.Duration) (reply, bool) {
	select {
	case r := <-p.older:
		return r, true
	default:
	}
	timer := time.NewTimer(max(min(retry, time.Until(p.deadline)), 0))
	defer timer.Stop()
	if p.newest == nil {
		select {
		case <-p.wake:
		case <-timer.C:
		}
	} else if r, ok := p.newest.await(p.wake, timer.C); ok {
		p.newest = nil
		return r, true
	}
	select {
	case r := <-p.older:
		return r, true
	default:
		return reply{}, false
	}
}

// pause waits after a refusal before the next attempt.
func (p *proposer) pause(ctx context.Context, why refusal) {
	d := leaderPause
	if why == refusedBusy {
		d = busyPause
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-p.wake:
	case <-timer.C:
	}
}

// answerEach gives each operation its own result.
func (p *proposer) answerEach(data []byte) {
	results, err := record.DecodeResults(data)
	if err == nil && len(results) != len(p.ops) {
		err = fault.New(fault.Internal, "%d results for %d operations", len(results), len(p.ops))
	}
	if err != nil {
		p.answerAll(answer{err: err})
		return
	}
	for i, op := range p.ops {
		op.answer(answer{result: results[i]})
	}
	clear(p.ops)
}

// answerAll gives every operation the same answer.
func (p *proposer) answerAll(a answer) {
	for _, op := range p.ops {
		op.answer(a)
	}
	clear(p.ops)
}
