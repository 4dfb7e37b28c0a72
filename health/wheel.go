package health

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
)

// The TTL checks expire by a hashed timer wheel. A heartbeat only stores its time and never touches the wheel. When a
// slot comes due, each session that had a heartbeat moves to the slot of its new deadline. So a session costs one
// visit per TTL, however many heartbeats it gets.

// writtenAgain is the output of a transition that is written again because another node overwrote it. The original
// output is not kept.
const writtenAgain = "rewritten because the stored status differed"

// link puts a session into the slot of its deadline, or into the farthest slot if the deadline is more than one
// revolution away.
func (s *sessions) link(i uint32, deadline time.Duration) {
	x := s.at(i)
	// Rounded up, so that a session is never visited before its deadline.
	due := int64((deadline + tick - 1) / tick)
	due = min(max(due, s.lastTick+1), s.lastTick+wheelSlots-1)
	x.slot = int16(due % wheelSlots)
	head := &s.wheel[x.slot]
	x.next, x.prev = *head, none
	if *head != none {
		s.at(*head).prev = i
	}
	*head = i
}

func (s *sessions) unlink(i uint32) {
	x := s.at(i)
	if x.prev != none {
		s.at(x.prev).next = x.next
	} else {
		s.wheel[x.slot] = x.next
	}
	if x.next != none {
		s.at(x.next).prev = x.prev
	}
}

// advance handles the slots that came due since the last call. gap is how long the loop paused. It returns the
// transitions to write (expired checks, and those that another node overwrote), and how many expiries were held.
func (s *sessions) advance(now, gap time.Duration) (changed []transition, held int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	expired := s.visit(now, &changed)
	hold := s.guard.Hold(gap, len(expired), s.alive)
	for _, i := range expired {
		x := s.at(i)
		if hold && x.held != x.seen.Load() {
			x.seen.Store(int64(now))
			x.held = int64(now)
			held++
			s.link(i, now+x.timeout())
			continue
		}
		x.decided.Store(true)
		changed = append(changed, s.become(x, x.expired()))
		s.link(i, now+x.timeout())
	}
	return changed, held
}

// visit empties the slots that came due and links every session with a later deadline again. It returns the sessions
// whose TTL ended without a heartbeat.
func (s *sessions) visit(now time.Duration, changed *[]transition) (expired []uint32) {
	to := int64(now / tick)
	from := max(s.lastTick, to-wheelSlots)
	s.lastTick = to
	for t := from + 1; t <= to; t++ {
		head := &s.wheel[t%wheelSlots]
		i := *head
		*head = none
		for i != none {
			x := s.at(i)
			next := x.next
			deadline := time.Duration(x.seen.Load()) + x.timeout()
			if deadline <= now && pb.Health(x.health) != pb.Health_HEALTH_CRITICAL {
				expired = append(expired, i)
				i = next
				continue
			}
			if deadline <= now {
				silent := x.expired()
				s.reason(x.in.Key.Check(x.id()), silent.Health, silent.Output)
				deadline = now + x.timeout()
			}
			s.link(i, deadline)
			if x.overwritten() {
				again := check.State{Health: pb.Health(x.health), Since: time.Now(), Output: writtenAgain}
				*changed = append(*changed, s.become(x, again))
			}
			i = next
		}
	}
	return expired
}

// overwritten reports whether the view showed another health than this node's at two visits in a row. That happens
// when two nodes both owned the check for a moment. A single mismatch may be a write in flight.
func (x *session) overwritten() bool {
	if x.health == x.written || pb.Health(x.health) == pb.Health_HEALTH_UNSPECIFIED {
		x.mismatches = 0
		return false
	}
	x.mismatches++
	return x.mismatches >= 2
}
