package keyspace

import (
	"cmp"
	"maps"
	"slices"

	"supercluster/region/record"
	"supercluster/region/state"
)

// One round of catching up examines at most this many revisions, and reads about this many bytes.
const (
	catchUpRevisions = 1000
	catchUpBytes     = 1 << 20
)

const (
	// catchUpDeliveries is the number of events, counted for each watcher, after which a round takes no
	// further revision.
	catchUpDeliveries = maxQueuedBytes / queuedOverhead
	// watchersPerHold is how many watchers a round serves before it lets others have the hub's mutex.
	watchersPerHold = 1024
)

// catchUp reads the next events of the watchers that are behind from the store. Those that reach the hub
// are current again.
func (s *Stream) catchUp() error {
	all := s.oldest()
	if len(all) == 0 {
		return nil
	}
	behind, from := newCatchingUp(all), all[0].next
	snap, err := pin(s.hub.region, s.at)
	if err != nil {
		return err
	}
	defer snap.release()
	floor, err := state.KeyFloor(snap.rows, s.at.tenant, s.at.namespace)
	if err != nil {
		return err
	}
	if from < floor {
		s.cancelBefore(floor)
		return nil
	}
	events, covered, err := state.KeyChanges(snap.rows, from-1, catchUpRevisions, catchUpBytes, func(k *record.Key) bool {
		return k.Kind == record.KindKV && (place{k.Tenant, k.Namespace}) == s.at && behind.watches(k.Name)
	})
	if err != nil {
		return err
	}
	covered = behind.distribute(events, covered)
	for some := range slices.Chunk(behind.oldest, watchersPerHold) {
		runs := make([]run, len(some))
		for i, w := range some {
			runs[i] = behind.groupOf(w.Span).eventsOf(w)
		}
		s.deliverStored(some, runs, covered)
	}
	return nil
}

// catchingUp is the watchers of one round. It needs no mutex: the Watch of a watcher never changes, and
// only the round changes the next revision of one that is behind.
type catchingUp struct {
	*index
	oldest []*watcher
}

func newCatchingUp(oldest []*watcher) catchingUp {
	c := catchingUp{newIndex(), oldest}
	for _, w := range oldest {
		c.add(w)
	}
	return c
}

// distribute collects the events up to the revision covered, and returns how far it got. Many watchers of
// the same keys multiply the events, so it may stop between revisions. If even one revision is too much,
// it leaves some of the watchers to later rounds.
func (c *catchingUp) distribute(events []record.Event, covered uint64) uint64 {
	start := 0 // of the current revision
	for i := range events {
		revision := events[i].Record.ModifyRevision
		if revision > events[start].Record.ModifyRevision {
			if start = i; c.deliveries > catchUpDeliveries {
				return revision - 1
			}
		}
		switch c.collect(&events[i]); {
		case !c.overflows():
		case start > 0:
			c.reset()
			return c.distribute(events[:start], revision-1)
		case len(c.oldest) > 1:
			*c = newCatchingUp(c.oldest[:len(c.oldest)/2])
			return c.distribute(events, covered)
		}
	}
	return covered
}

// oldest returns the watchers that are behind, starting with the one that needs the earliest revision.
func (s *Stream) oldest() []*watcher {
	s.hub.mu.Lock()
	behind := slices.Collect(maps.Keys(s.behind))
	s.hub.mu.Unlock()
	slices.SortFunc(behind, func(a, b *watcher) int { return cmp.Compare(a.next, b.next) })
	return behind
}

func (s *Stream) cancelBefore(floor uint64) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for w := range s.behind {
		if w.next < floor {
			s.cancel(w, errCompacted(w.next, floor))
		}
	}
	s.answerProgress()
}

// deliverStored queues the events that were read for some watchers, up to the revision covered.
func (s *Stream) deliverStored(behind []*watcher, runs []run, covered uint64) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for i, w := range behind {
		if s.watchers[w.ID] != w {
			continue
		}
		if len(runs[i].events) > 0 {
			w.flush(runs[i])
		}
		if w.next = max(w.next, covered+1); w.next > s.hub.revision {
			delete(s.behind, w)
			s.hub.index(w)
		}
	}
	s.answerProgress()
}
