package node

import (
	"time"

	"supercluster/internal/lifecycle"
)

// A write that finds the log idle is proposed by its own goroutine. Passing it to a proposer and back would wake two
// more goroutines, and often a thread for each.

// claimDirect makes an operation the group of the direct proposer, if nothing is queued or in flight. The caller holds mu.
func (g *grouper) claimDirect(op *pending, q *queue, now time.Time) bool {
	p := g.direct
	if g.lifetime == nil || q != p.queue || q.len() > 0 || len(g.inFlight) > 0 || !g.canPropose() || op.deadline.Sub(now) <= reapEvery {
		return false
	}
	op.state.Store(opGrouped)
	p.ops = append(p.ops[:0], op)
	p.sequence = g.beginGroup(q, p.ops)
	g.running.Add(1)
	return true
}

// proposeDirect proposes the claimed group. If it is not applied promptly, another goroutine takes over, so that the
// reaper can release the caller.
func (g *grouper) proposeDirect() {
	p, slow := g.direct, false
	defer func() {
		if !slow {
			g.endDirect(nil)
		}
	}()
	if !p.encode() {
		return
	}
	changes := g.leaderChanges.Load()
	p.begin()
	// After an error, commit makes the attempt again and handles the result.
	if _, err := p.propose(); err == nil {
		r, ok := p.newest.await(p.wake, p.after(reapEvery))
		p.timer.Stop()
		if ok && r.kind == replyDone {
			p.answerEach(r.data)
			return
		}
		if ok {
			p.newest = finished(r)
		} else if g.leaderChanges.Load() != changes || g.lifetime.Err() != nil {
			lifecycle.Wake(p.wake) // commit must see it too
		}
	}
	slow = true
	go func() {
		back, _ := p.commit(g.lifetime)
		g.endDirect(back)
	}()
}

func (g *grouper) endDirect(back []*pending) {
	g.endGroup(g.direct.queue, g.direct.sequence, back)
	g.running.Done()
}

// finished is an attempt whose outcome has been received.
type finished reply

func (f finished) await(<-chan struct{}, <-chan time.Time) (reply, bool) { return reply(f), true }
