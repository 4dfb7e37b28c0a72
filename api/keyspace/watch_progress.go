package keyspace

import "time"

// RequestProgress queues a Progress message for AllWatchers, as soon as each watcher has received every
// event up to the current revision. There is none while a watcher starts in the future, because its
// client would resume too early.
func (s *Stream) RequestProgress() {
	now := s.hub.region.Freshness().Positions.Data
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if s.closed {
		return
	}
	s.asked, s.hub.pending[s] = now, struct{}{}
	s.answerProgress()
}

func (s *Stream) answerProgress() {
	if s.asked == 0 || s.hub.revision < s.asked || len(s.behind) > 0 {
		return
	}
	for _, w := range s.watchers {
		if w.next > max(w.Start, s.hub.revision+1) { // it has seen a revision that the hub has yet to reach
			return
		}
	}
	s.asked = 0
	delete(s.hub.pending, s)
	for _, w := range s.watchers {
		if w.Start > s.hub.revision {
			return
		}
	}
	if len(s.watchers) > 0 {
		s.push(Message{Type: Progress, ID: AllWatchers, Revision: s.hub.revision})
	}
}

// reportIfDue reports progress for a stream that is too busy to wait for its ticker.
func (s *Stream) reportIfDue(tick <-chan time.Time) {
	select {
	case <-tick:
		s.reportProgress()
	default:
	}
}

// reportProgress tells the idle watchers that have asked for it the current revision.
func (s *Stream) reportProgress() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	for _, w := range s.watchers {
		if _, behind := s.behind[w]; w.Progress && !w.active && !behind && w.Start <= s.hub.revision && w.next <= s.hub.revision+1 {
			s.push(Message{Type: Progress, ID: w.ID, Revision: s.hub.revision})
		}
		w.active = false
	}
}
