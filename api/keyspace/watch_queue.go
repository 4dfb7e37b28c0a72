package keyspace

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// mergedBytes is the size up to which a queued message takes the events of later revisions.
const mergedBytes = 64 << 10

func (s *Stream) full() bool { return s.queued >= maxQueuedBytes }

// push queues a message without events. No later event may then be merged into a message before it.
func (s *Stream) push(m Message) {
	size := queuedOverhead
	if m.Err != nil {
		size += len(m.Err.Error())
	}
	s.queue, s.queued, s.replies = append(s.queue, m), s.queued+size, s.replies+size
	s.round++
	s.signal()
}

// flush queues events, which other watchers may share. While the client has not taken the watcher's last
// message, it adds them to that, because the cost of sending is mostly per message.
func (w *watcher) flush(r run) {
	s, size, revision := w.stream, r.size, r.events[len(r.events)-1].Record.ModifyRevision
	if s.queued += size; w.open.round == s.round && w.open.size+size <= mergedBytes {
		m := &s.queue[w.open.index]
		m.Events, m.Revision, w.open.size = append(m.Events, r.events...), revision, w.open.size+size
	} else {
		w.open.round, w.open.index, w.open.size = s.round, len(s.queue), size
		s.queue = append(s.queue, Message{Type: Events, ID: w.ID, Revision: revision, Events: r.events, Previous: w.Previous, Fragment: w.Fragment})
		s.queued += queuedOverhead
		s.signal()
	}
	w.active = true
}

func (s *Stream) signal() { lifecycle.Wake(s.wake) }

// fallBehind makes a current watcher read from the store, starting at a revision.
func (s *Stream) fallBehind(w *watcher, revision uint64) {
	s.hub.unindex(w)
	w.next, s.behind[w] = max(w.next, revision), struct{}{}
	s.signal()
}

// Next waits for messages, and returns them in order.
func (s *Stream) Next(ctx context.Context) ([]Message, error) {
	for len(s.taken) == 0 {
		behind, tick := s.take()
		if err := s.checkNamespace(); err != nil {
			return nil, err
		}
		if behind {
			// Reading in every round keeps a busy watcher from starving one that is behind.
			if err := s.catchUp(); err != nil {
				return nil, err
			}
			s.signal()
		}
		if len(s.taken) > 0 {
			s.reportIfDue(tick)
			break
		}
		select {
		case <-s.wake:
		case <-tick:
			s.reportProgress()
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-s.stopping:
			return nil, errStopping
		case <-s.storeStopping:
			return nil, errStopping
		}
	}
	select { // a busy stream never waits
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-s.stopping:
		return nil, errStopping
	case <-s.storeStopping:
		return nil, errStopping
	default:
		return s.complete()
	}
}

// checkNamespace ends a stream whose namespace has been deleted or has left the store. A new one with the same name
// has other IDs, so the watchers would miss its events without noticing.
func (s *Stream) checkNamespace() error {
	if !s.doubtful.Swap(false) {
		return nil
	}
	rows, release, err := s.hub.region.Pin()
	if err != nil {
		return err
	}
	defer release()
	switch n, exists, err := state.Count(rows, s.at.tenant, s.at.namespace); {
	case err != nil:
		return err
	case !exists:
		return fault.New(fault.NotFound, "the namespace of the watch has been deleted")
	case n.Hold != 0:
		return errMoved
	}
	moved, err := s.hub.core.Reads.HomeIsGroup(s.at.tenant, s.at.namespace)
	if moved {
		return errMoved
	}
	return err
}

var errStopping = fault.New(fault.Unavailable, "the node is stopping").WithHint("connect to another node")

// take empties the queue into taken, and reports whether a watcher is behind.
func (s *Stream) take() (behind bool, tick <-chan time.Time) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.taken, s.queue, s.queued, s.replies = s.queue, nil, 0, 0
	if s.round++; s.ticker != nil {
		tick = s.ticker.C
	}
	return len(s.behind) > 0, tick
}

// complete returns taken messages with the preceding versions that they need. The queue does not count
// those, so it stops after the revision at which they become too large.
func (s *Stream) complete() (messages []Message, err error) {
	var snap *snapshot
	size := 0
	for i := range s.taken {
		m := &s.taken[i]
		if !m.Previous {
			continue
		}
		if snap == nil {
			if snap, err = pin(s.hub.region, s.at); err != nil {
				return nil, err
			}
			defer snap.release()
		}
		for j, e := range m.Events {
			if size > maxQueuedBytes && (j == 0 || e.Record.ModifyRevision > m.Events[j-1].Record.ModifyRevision) {
				return s.split(i, j), nil
			}
			if err := e.readBefore(snap); err != nil {
				return nil, err
			}
			if e.before != nil {
				size += sizeOf(e.before)
			}
		}
	}
	messages, s.taken = s.taken, nil
	return messages, nil
}

// split removes and returns what was taken before event j of message i.
func (s *Stream) split(i, j int) []Message {
	messages := s.taken[:i:i]
	if s.taken = s.taken[i:]; j == 0 {
		return messages
	}
	first := s.taken[0]
	s.taken[0].Events = first.Events[j:]
	first.Events, first.Revision = first.Events[:j:j], first.Events[j-1].Record.ModifyRevision
	return append(messages, first)
}

func (e *Event) readBefore(snap *snapshot) error {
	e.once.Do(func() {
		if e.Previous == 0 {
			return
		}
		rec, found, err := state.Previous(snap.rows, &e.Event)
		if e.beforeErr = err; found {
			e.before = &rec
		}
	})
	return e.beforeErr
}
