package keyspace

import (
	"math"

	"supercluster/region/record"
	"supercluster/region/state"
)

// One round of catching up examines at most this many revisions, and reads about this many bytes.
const (
	catchUpRevisions = 1000
	catchUpBytes     = 1 << 20
)

// catchUp reads the next events of the watchers that are behind from the store. Those that reach the hub
// are current again.
func (s *Stream) catchUp() error {
	behind, from := s.oldest()
	if behind.empty() {
		return nil
	}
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
	events, covered, err := state.KeyChanges(snap.rows, from-1, catchUpRevisions, catchUpBytes, func(k *record.Key) (watched bool) {
		if k.Kind == record.KindKV && (place{k.Tenant, k.Namespace}) == s.at {
			behind.each(k.Name, func(*watcher) { watched = true })
		}
		return watched
	})
	if err == nil {
		s.deliverStored(behind, events, covered)
	}
	return err
}

// catchingUp is the watchers of one round. A watcher's span never changes, so it is read without the mutex.
type catchingUp struct {
	*index
	all []*watcher
}

// oldest returns the watchers that are behind, and the first revision that one of them needs.
func (s *Stream) oldest() (behind catchingUp, from uint64) {
	behind.index, from = newIndex(), math.MaxUint64
	s.hub.mu.Lock()
	for w := range s.behind {
		behind.all, from = append(behind.all, w), min(from, w.next)
	}
	s.hub.mu.Unlock()
	for _, w := range behind.all {
		behind.add(w)
	}
	return behind, from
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
func (s *Stream) deliverStored(behind catchingUp, events []record.Event, covered uint64) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	queued := 0
	for i := range events {
		// Many watchers of the same keys multiply the messages, so the round may end early, between revisions.
		if revision := events[i].Record.ModifyRevision; queued > maxQueuedBytes/queuedOverhead && revision > events[i-1].Record.ModifyRevision {
			covered = revision - 1
			break
		}
		shared := &Event{Event: events[i]}
		behind.each(shared.Record.Key.Name, func(w *watcher) {
			if s.watchers[w.ID] == w && w.wants(&shared.Event) {
				w.events, queued = append(w.events, shared), queued+1
			}
		})
	}
	for _, w := range behind.all {
		if s.watchers[w.ID] != w {
			continue
		}
		if n := len(w.events); n > 0 {
			w.flush(w.events[n-1].Record.ModifyRevision)
		}
		if w.next = max(w.next, covered+1); w.next > s.hub.revision {
			delete(s.behind, w)
			s.hub.index(w)
		}
	}
	s.answerProgress()
}
