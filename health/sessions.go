package health

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
	"supercluster/registry"
)

// session is the state of one TTL check at its owner. It has 48 bytes and no timer or goroutine of its own. Times are
// nanoseconds since the Runner was created. All fields but seen and decided are guarded by sessions.mu.
type session struct {
	// seen is the time of the last heartbeat. Heartbeats store it under the read lock.
	seen atomic.Int64
	// held is the value of seen after an expiry was held. While they are equal, no heartbeat arrived since, and the
	// next expiry counts.
	held int64
	// in is the instance as the view last showed it.
	in *registry.InstanceView
	// next and prev link the sessions of one slot of the wheel, sibling those of one instance.
	next, prev, sibling uint32
	slot                int16
	check               uint8 // index in in.Checks
	health              uint8
	// written is the health that the view shows. mismatches counts the visits in a row at which it differed from
	// health.
	written    uint8
	mismatches uint8
	// decided is set by the first heartbeat, report or expiry on this node. Until then, health follows the view, because
	// the previous owner can still accept results for a moment.
	decided atomic.Bool
}

// none is the nil index of the lists of sessions. Index 0 of the slab is never used.
const none uint32 = 0

// The wheel advances one slot each tick. A session whose deadline is more than one revolution away is visited once in
// each.
const (
	tick       = 100 * time.Millisecond
	wheelSlots = 512
	pageSize   = 1024
)

// Limits of a TTL. The API validates it, but a stored record may hold any value.
const (
	minTTL     = tick
	maxTTL     = 100 * 365 * 24 * time.Hour
	defaultTTL = 15 * time.Second
)

// transition is a change of a check's health that has to be written.
type transition struct {
	key   registry.CheckKey
	state check.State
	// sameHealth marks a write that changes only the output.
	sameHealth bool
	// waiters receive the revision of the write. Each has room for it.
	waiters []chan<- uint64
}

// sessions are the TTL checks that this node owns. A heartbeat takes only the read lock, unless it changes the
// health.
type sessions struct {
	guard check.Guard
	// reason receives the output of a result that changes no health.
	reason func(k registry.CheckKey, health pb.Health, output string)

	mu         sync.RWMutex
	byInstance map[registry.InstanceKey]uint32
	pages      []*[pageSize]session
	free       uint32
	count      int
	alive      int // not critical
	wheel      [wheelSlots]uint32
	lastTick   int64 // the last tick visited
}

func newSessions(g check.Guard) *sessions {
	return &sessions{guard: g, reason: func(registry.CheckKey, pb.Health, string) {}, byInstance: map[registry.InstanceKey]uint32{}}
}

func (s *sessions) at(i uint32) *session { return &s.pages[i/pageSize][i%pageSize] }

// put creates the session of a TTL check or updates its definition. A new session gets one whole TTL from now.
func (s *sessions) put(now time.Duration, in *registry.InstanceView, index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	def := in.Checks[index]
	written := pb.Health_HEALTH_UNSPECIFIED
	if in.Status[index] != nil {
		written = in.Status[index].GetHealth()
	}
	i := s.find(in.Key, def.GetId())
	if i != none && created(s.at(i).in, def) != created(in, def) {
		// The check was deleted and created again between two views, so its old state does not apply.
		s.remove(i)
		i = none
	}
	if i != none {
		x := s.at(i)
		ttl, status := x.timeout(), x.in.Status[x.check]
		x.in, x.check, x.written = in, uint8(index), uint8(written)
		if !x.decided.Load() && x.health != x.written || isInitial(in.Status[index]) && !proto.Equal(status, in.Status[index]) {
			s.become(x, check.State{Health: written})
			x.seen.Store(int64(now))
		}
		if x.timeout() < ttl {
			// The instance gets the shorter TTL in full, since it may have kept to the longer one.
			x.seen.Store(int64(now))
			s.unlink(i)
			s.link(i, now+x.timeout())
		}
		return
	}
	i = s.take()
	x := s.at(i)
	x.in, x.check = in, uint8(index)
	x.health, x.written, x.mismatches, x.held = uint8(written), uint8(written), 0, -1
	x.seen.Store(int64(now))
	x.decided.Store(false)
	x.sibling = s.byInstance[in.Key]
	s.byInstance[in.Key] = i
	s.count++
	if written != pb.Health_HEALTH_CRITICAL {
		s.alive++
	}
	s.link(i, now+x.timeout())
}

// drop removes the session of a TTL check and reports whether there was one.
func (s *sessions) drop(k registry.InstanceKey, id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(k, id)
	if i == none {
		return false
	}
	s.remove(i)
	return true
}

func (s *sessions) remove(i uint32) {
	x := s.at(i)
	k := x.in.Key
	if head := s.byInstance[k]; head != i {
		before := head
		for s.at(before).sibling != i {
			before = s.at(before).sibling
		}
		s.at(before).sibling = x.sibling
	} else if x.sibling == none {
		delete(s.byInstance, k)
	} else {
		s.byInstance[k] = x.sibling
	}
	s.unlink(i)
	s.count--
	if pb.Health(x.health) != pb.Health_HEALTH_CRITICAL {
		s.alive--
	}
	x.in, x.sibling = nil, none
	x.next, s.free = s.free, i
}

// created returns the revision at which a check was created.
func created(in *registry.InstanceView, def *pb.Check) uint64 {
	meta, _ := in.CheckMeta(def.GetId())
	return meta.CreateRevision
}

// heartbeat applies a heartbeat for one check of an instance, or for all of them if it names none. It returns the
// transitions to write; known is false if this node has no such session.
func (s *sessions) heartbeat(now time.Duration, k registry.InstanceKey, t *pb.HeartbeatTarget) (changed []transition, known bool) {
	reported := t.GetHealth()
	if reported == pb.Health_HEALTH_UNSPECIFIED {
		reported = pb.Health_HEALTH_PASSING
	}
	change := false
	s.mu.RLock()
	for i := s.byInstance[k]; i != none; i = s.at(i).sibling {
		x := s.at(i)
		if t.GetCheck() != "" && t.GetCheck() != x.id() {
			continue
		}
		known = true
		x.seen.Store(int64(now))
		if !x.decided.Load() {
			x.decided.Store(true)
		}
		if x.health != uint8(reported) {
			change = true
		} else if reported != pb.Health_HEALTH_PASSING {
			s.reason(k.Check(x.id()), reported, outputOf(t))
		}
	}
	s.mu.RUnlock()
	if !change {
		return nil, known
	}
	return s.setHealth(k, t, reported), known
}

func (s *sessions) setHealth(k registry.InstanceKey, t *pb.HeartbeatTarget, reported pb.Health) (changed []transition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := s.byInstance[k]; i != none; i = s.at(i).sibling {
		x := s.at(i)
		if t.GetCheck() != "" && t.GetCheck() != x.id() {
			continue
		}
		now := check.State{Health: pb.Health(x.health)}
		if next, ok := now.ObserveHealth(time.Now(), reported, outputOf(t), check.Policy{}); ok {
			changed = append(changed, s.become(x, next))
		}
	}
	return changed
}

// renew applies a report. It returns whether the health changed, and whether this node has the session.
func (s *sessions) renew(now time.Duration, k registry.CheckKey, health pb.Health) (changed, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(k.Instance, k.ID)
	if i == none {
		return false, false
	}
	x := s.at(i)
	x.seen.Store(int64(now))
	x.decided.Store(true)
	changed = x.health != uint8(health)
	s.become(x, check.State{Health: health})
	return changed, true
}

func outputOf(t *pb.HeartbeatTarget) string { return cmp.Or(t.GetOutput(), "heartbeat") }

func (s *sessions) become(x *session, next check.State) transition {
	critical := uint8(pb.Health_HEALTH_CRITICAL)
	if x.health == critical {
		s.alive++
	}
	x.health, x.mismatches = uint8(next.Health), 0
	if x.health == critical {
		s.alive--
	}
	return transition{key: x.in.Key.Check(x.id()), state: next}
}

// counts returns the number of sessions, and how many of them are not critical.
func (s *sessions) counts() (count, alive int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.count, s.alive
}

func (s *sessions) find(k registry.InstanceKey, id string) uint32 {
	i := s.byInstance[k]
	for i != none && s.at(i).id() != id {
		i = s.at(i).sibling
	}
	return i
}

// take returns the index of a free session of the slab.
func (s *sessions) take() uint32 {
	if s.free == none {
		first := uint32(len(s.pages)) * pageSize
		s.pages = append(s.pages, new([pageSize]session))
		for i := first + pageSize - 1; i > first; i-- {
			s.at(i).next, s.free = s.free, i
		}
		if first != none {
			s.at(first).next, s.free = s.free, first
		}
	}
	i := s.free
	s.free = s.at(i).next
	return i
}

func (x *session) id() string { return x.in.Checks[x.check].GetId() }

func (x *session) timeout() time.Duration {
	ttl := x.in.Checks[x.check].GetTtl().AsDuration()
	if ttl <= 0 {
		ttl = defaultTTL
	}
	return min(max(ttl, minTTL), maxTTL)
}

// expired returns the state of a session whose TTL ended.
func (x *session) expired() check.State {
	const prefix = "TTL expired"
	state, _ := check.State{}.Expire(time.Now(), x.timeout())
	if x.in.Checks[x.check].GetConsul() == nil {
		return state
	}
	switch last := x.in.Status[x.check].GetOutput(); {
	case last == "":
		state.Output = prefix
	case strings.HasPrefix(last, prefix):
		state.Output = last
	default:
		state.Output = check.Clip(prefix + " (last output before timeout follows): " + last)
	}
	return state
}
