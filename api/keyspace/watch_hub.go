package keyspace

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/api/core"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// ProgressEvery is how often an idle watch that asks for it is told the current revision.
const ProgressEvery = 5 * time.Second

// hub follows the commits of the region once, and queues their events for the watchers that are current.
// It runs only while streams are open, so a region without watchers pays nothing for it.
type hub struct {
	region Region
	core   *core.Core

	// mu guards the hub and all of its streams and watchers.
	mu      sync.Mutex
	streams map[*Stream]struct{}
	indexes map[place]*index
	notices map[subject]*index
	// pending has the streams that wait for the hub to reach a revision.
	pending map[*Stream]struct{}
	// revision is the last one that has been delivered.
	revision uint64
	stop     context.CancelFunc
	// touched has the indexes that have collected events of the commit that is being delivered.
	touched []*index
}

func (h *hub) open(at place, stopping <-chan struct{}) *Stream {
	s := &Stream{hub: h, at: at, stopping: stopping, round: 1, wake: make(chan struct{}, 1), watchers: map[int64]*watcher{}, behind: watchers{}}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.streams) == 0 {
		var ctx context.Context
		ctx, h.stop = context.WithCancel(context.Background())
		from := h.region.Freshness().Positions
		h.streams, h.indexes, h.pending, h.revision = map[*Stream]struct{}{}, map[place]*index{}, map[*Stream]struct{}{}, from.Data
		h.notices = map[subject]*index{}
		go h.follow(ctx, from)
	}
	h.streams[s] = struct{}{}
	return s
}

// follow delivers commits until ctx ends. If it loses its position, for example to a snapshot, the
// watchers catch up on their own.
func (h *hub) follow(ctx context.Context, from record.Positions) {
	for {
		_ = h.region.Follow(ctx, from, leaderlessNotice, func(commits []record.Commit, at record.Positions) error {
			if h.deliver(ctx, commits, at.Data); len(commits) == 0 {
				h.notifyLeaderless()
			}
			return nil
		})
		if !lifecycle.Sleep(ctx, 100*time.Millisecond) {
			return
		}
		from = h.region.Freshness().Positions
		h.mu.Lock()
		if h.doubtNamespaces(); ctx.Err() == nil && from.Data > h.revision {
			h.skipTo(from.Data)
		}
		h.mu.Unlock()
	}
}

func (h *hub) skipTo(revision uint64) {
	for s := range h.streams {
		for _, w := range s.watchers {
			if _, behind := s.behind[w]; !behind {
				s.fallBehind(w, h.revision+1)
			}
		}
	}
	h.revision = revision
}

// deliver holds the mutex for one commit at a time. It stops when ctx ends, because another follower may
// then have started.
func (h *hub) deliver(ctx context.Context, commits []record.Commit, revision uint64) {
	for i := range commits {
		h.mu.Lock()
		switch c := &commits[i]; {
		case ctx.Err() != nil:
		case c.Position.Shard == record.ShardData && c.Position.Revision > h.revision:
			h.deliverCommit(c)
			h.notify(c)
			h.revision = c.Position.Revision
		case c.Position.Shard == record.ShardSystem && slices.ContainsFunc(c.Events, affectsNamespace):
			h.doubtNamespaces()
		}
		h.mu.Unlock()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	h.revision = max(h.revision, revision)
	for s := range h.pending {
		s.answerProgress()
	}
}

// affectsNamespace reports whether an event may delete a namespace, or change its store.
func affectsNamespace(e record.Event) bool {
	k := &e.Record.Key
	return e.Type == record.EventDelete && k.Kind.Numbered() || k.Kind == record.KindPlacement ||
		k.Kind == record.KindSetting && strings.HasPrefix(k.Name, record.HoldPrefix)
}

// doubtNamespaces makes every stream check that its namespace is still in the store.
func (h *hub) doubtNamespaces() {
	for s := range h.streams {
		s.doubtful.Store(true)
		s.signal()
	}
}

// deliverCommit queues the events of one revision, as one message for each watcher.
func (h *hub) deliverCommit(c *record.Commit) {
	for i := range c.Events {
		k := &c.Events[i].Record.Key
		x := h.indexes[place{k.Tenant, k.Namespace}]
		if k.Kind != record.KindKV || x == nil || x.overflows() {
			continue
		}
		first := x.collected == 0
		if x.collect(&c.Events[i]); first && x.collected > 0 {
			h.touched = append(h.touched, x)
		}
	}
	for _, x := range h.touched {
		deliverCollected(x, c.Position.Revision)
		x.reset()
	}
	clear(h.touched)
	h.touched = h.touched[:0]
}

// deliverCollected queues the events of one revision in one namespace. A watcher whose stream has no room
// falls behind, and later reads the revision from the store. If the revision was too much work to collect,
// all of them do, so that their own streams do that work without the mutex.
func deliverCollected(x *index, revision uint64) {
	if x.overflows() {
		for _, w := range x.all() {
			if w.next <= revision {
				w.stream.fallBehind(w, revision)
			}
		}
		return
	}
	for _, g := range x.touched {
		for w := range g.watchers {
			switch r := g.eventsOf(w); {
			case len(r.events) == 0:
			case w.stream.full():
				w.stream.fallBehind(w, revision)
			default:
				w.flush(r)
			}
		}
	}
}

func (h *hub) index(w *watcher) {
	if h.indexes[w.stream.at] == nil {
		h.indexes[w.stream.at] = newIndex()
	}
	h.indexes[w.stream.at].add(w)
}

func (h *hub) unindex(w *watcher) {
	x := h.indexes[w.stream.at]
	if x.remove(w); x.empty() {
		delete(h.indexes, w.stream.at)
	}
}
