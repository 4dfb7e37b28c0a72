package node

import (
	"context"
	"slices"
	"time"
)

// reapEvery is how late the cancellation of a caller may be noticed. A deadline is kept exactly.
const reapEvery = 20 * time.Millisecond

// reaper answers callers that left or whose deadline is over. One timer for all of them replaces a timer and a select for
// each, which took a twentieth of the server's processor time at 256 writers. It belongs to grouper.mu.
type reaper struct {
	reap   func()
	timer  *time.Timer
	at     time.Time // when the timer fires; zero: it is not armed
	groups []group
}

// group is the operations of a group in flight. It is a copy: the proposer changes its own list.
type group struct {
	sequence uint64
	ops      []*pending
}

// arm has the timer fire at a time, unless it fires earlier.
func (r *reaper) arm(now, at time.Time) {
	if !r.at.IsZero() && !at.Before(r.at) {
		return
	}
	r.at = at
	if wait := max(at.Sub(now), 0); r.timer == nil {
		r.timer = time.AfterFunc(wait, r.reap)
	} else {
		r.timer.Reset(wait)
	}
}

func (r *reaper) add(sequence uint64, ops []*pending) {
	r.groups = append(r.groups, group{sequence, slices.Clone(ops)})
}

func (r *reaper) remove(sequence uint64) {
	r.groups = slices.DeleteFunc(r.groups, func(g group) bool { return g.sequence == sequence })
}

// reap looks at every operation that waits. One that is still queued did nothing; the outcome of one in flight is unknown. In
// an outage all are answered.
func (g *grouper) reap() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, outage := time.Now(), g.leader.outage()
	g.reaper.at = time.Time{}
	next := now.Add(reapEvery)
	waiting := false
	look := func(p *pending, state int32, errorFor func(cause error) error) {
		if p.state.Load() != state {
			return
		}
		cause := p.ctx.Err()
		if cause == nil && (outage || !now.Before(p.deadline)) {
			cause = context.DeadlineExceeded
		}
		switch {
		case cause == nil:
			waiting, next = true, minTime(next, p.deadline)
		case p.state.CompareAndSwap(state, opAnswered):
			p.deliver(answer{err: errorFor(cause)})
		}
	}
	for i := range g.queues {
		for _, p := range g.queues[i].waiting() {
			look(p, opQueued, g.notProposed)
		}
	}
	for _, f := range g.reaper.groups {
		for _, p := range f.ops {
			look(p, opGrouped, g.outcomeUnknown)
		}
	}
	if waiting {
		g.reaper.arm(now, next)
	}
}
