package xds

import (
	"strings"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

// isBindFailure reports whether a proxy rejects a listener because it cannot open the port.
func isBindFailure(rejection string) bool {
	return strings.Contains(rejection, "cannot bind") || strings.Contains(rejection, "cannot listen")
}

// rebind sends again the listeners whose ports the client could not open, since no proxy retries by itself. It returns when to
// call it next; zero is after the next wake.
func (s *session) rebind(now time.Time) (next time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	listeners := &s.subscriptions[resources.Listener]
	if listeners.pending || len(listeners.rejected) == 0 {
		return next
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for e, r := range listeners.rejected {
		switch at := r.at.Add(s.limits.Retry); {
		case !e.exists || !listeners.wants(e) || !listeners.rejects(e) || !isBindFailure(r.text):
		case now.Before(at):
			next = lifecycle.Earliest(next, at)
		default:
			listeners.force(e)
		}
	}
	return next
}
