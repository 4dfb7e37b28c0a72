package keyspace

import (
	"context"
	"time"

	"supercluster/internal/base/election"
	"supercluster/region/record"
)

// leaderlessNotice is for how long a node can be without a leader before its notices fire.
const leaderlessNotice = 2 * time.Second

// subject is the records of one kind in one namespace.
type subject struct {
	place
	kind record.Kind
}

// Notice tells a reader when to read again. It queues no events, and the commit of other keys does not touch it.
type Notice struct {
	watcher watcher
	subject subject
}

// Notice returns a notice for the records of a kind in a span. It authorizes nothing: the reads do. It must be closed.
func (s Space) Notice(ctx context.Context, kind record.Kind, span Span) (*Notice, error) {
	at, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	h := &s.keys.hub
	n := &Notice{watcher: watcher{Watch: Watch{Span: span}, stream: h.open(at, nil)}, subject: subject{at, kind}}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.notices[n.subject] == nil {
		h.notices[n.subject] = newIndex()
	}
	h.notices[n.subject].add(&n.watcher)
	return n, nil
}

// Changed receives when the records may have changed. It also does while the node has no leader, so that a reader
// that needs current data does not keep waiting on a node that is cut off.
func (n *Notice) Changed() <-chan struct{} { return n.watcher.stream.wake }

// Close ends the notice.
func (n *Notice) Close() {
	h := n.watcher.stream.hub
	h.mu.Lock()
	x := h.notices[n.subject]
	if x.remove(&n.watcher); x.empty() {
		delete(h.notices, n.subject)
	}
	h.mu.Unlock()
	n.watcher.stream.Close()
}

// notify fires the notices of the records that a commit changes. The caller holds the mutex.
func (h *hub) notify(c *record.Commit) {
	for i := 0; len(h.notices) > 0 && i < len(c.Events); i++ {
		k := &c.Events[i].Record.Key
		x := h.notices[subject{place{k.Tenant, k.Namespace}, k.Kind}]
		if x == nil {
			continue
		}
		x.each(k.Name, func(g *group) bool {
			if g.notified != c.Position.Revision {
				g.notified = c.Position.Revision
				for w := range g.watchers {
					w.stream.signal()
				}
			}
			return true
		})
	}
}

// notifyLeaderless fires all notices if the node has had no leader for a while.
func (h *hub) notifyLeaderless() {
	if h.region.Leaderless() < election.Of(h.region).Extend(leaderlessNotice, 2) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, x := range h.notices {
		for _, w := range x.all() {
			w.stream.signal()
		}
	}
}
