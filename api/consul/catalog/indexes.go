package catalog

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxTopics bounds the topics whose last change is remembered.
const maxTopics = 1 << 17

// notifier is a Follower that also publishes views without notifying, if nothing in them changed.
// Package registry/live implements it.
type notifier interface {
	Notified() record.Positions
}

// indexes knows when each topic last changed, and wakes those who watch it.
type indexes struct {
	follower core.Follower
	limit    int
	seed     maphash.Seed
	start    func()
	started  chan struct{}
	stopped  chan struct{}

	mu   sync.RWMutex
	view *registry.View // nil until the first one is processed
	// clock is clockOf(view).
	clock record.Positions
	// advanced is closed when view is replaced.
	advanced chan struct{}
	// changes is keyed by the hash of a topic. A collision only raises an index without need.
	changes map[uint64]record.Positions
	// floor is the last change of the topics that changes lacks. A view knows nothing of earlier
	// deletions, so it starts as the position of the first view.
	floor record.Positions
	// members is the last change of the servers, or of the name of a region.
	members  record.Positions
	watches  map[uint64]*watch
	watchers int
}

// watch is shared by everyone who waits for one topic.
type watch struct {
	hash     uint64
	watchers int
	changed  chan struct{}
}

// topicState is a topic at one view.
type topicState struct {
	view *registry.View
	// index is the topic's, and latest the highest that it could have in this view.
	index, latest uint64
	// version increases whenever a response may differ.
	version uint64
	changed <-chan struct{}
}

func newIndexes(follower core.Follower) *indexes {
	x := &indexes{
		follower: follower, limit: maxTopics, seed: maphash.MakeSeed(),
		started: make(chan struct{}), stopped: make(chan struct{}), advanced: make(chan struct{}),
		changes: map[uint64]record.Positions{}, watches: map[uint64]*watch{},
	}
	x.start = sync.OnceFunc(func() { close(x.started) })
	return x
}

func (x *indexes) run(ctx context.Context) error {
	defer close(x.stopped)
	if !lifecycle.Await(ctx, x.started) {
		return nil
	}
	return x.follower.Follow(ctx, func(v *registry.View, c registry.Changes) error {
		x.advance(v, c)
		return nil
	})
}

// current waits until every change that this node has published is processed, and returns that view.
func (x *indexes) current(ctx context.Context) (*registry.View, error) {
	x.start()
	var published record.Positions
	if n, ok := x.follower.(notifier); ok {
		published = n.Notified()
	}
	for {
		x.mu.RLock()
		v, advanced := x.view, x.advanced
		x.mu.RUnlock()
		if v != nil && v.At().Covers(published) {
			return v, nil
		}
		select {
		case <-advanced:
		case <-x.stopped:
			return nil, fault.New(fault.Unavailable, "this node is stopping")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// advance processes the next view. Only one goroutine calls it.
func (x *indexes) advance(v *registry.View, c registry.Changes) {
	before := x.view
	reset := c.All || before == nil
	members := !reset && (c.Nodes || c.Regions && !sameRegionNames(before, v))
	var changed []uint64
	if !reset {
		report := func(t topic) { changed = append(changed, x.hash(t)) }
		for key := range c.Services {
			changedTopics(before, v, key, report)
		}
		reroutedTopics(before, v, &c, report)
		slices.Sort(changed)
		changed = slices.Compact(changed)
	}
	clock := x.clockOf(v)

	x.mu.Lock()
	defer x.mu.Unlock()
	x.view, x.clock = v, clock
	close(x.advanced)
	x.advanced = make(chan struct{})
	if reset {
		x.floor = clock
		clear(x.changes)
	}
	if reset || members {
		x.members = clock
		for _, w := range x.watches {
			w.wake()
		}
	}
	for _, hash := range changed {
		x.changes[hash] = clock
		if w := x.watches[hash]; w != nil {
			w.wake()
		}
	}
	if len(x.changes) > x.limit {
		x.forgetOlderHalf()
	}
}

// forgetOlderHalf raises the floor. Clients of the topics below it get one response without a change.
func (x *indexes) forgetOlderHalf() {
	all := slices.SortedFunc(maps.Values(x.changes), comparePositions)
	x.floor = all[len(all)/2]
	maps.DeleteFunc(x.changes, func(_ uint64, at record.Positions) bool { return x.floor.Covers(at) })
}

func (x *indexes) hash(t topic) uint64 { return maphash.Comparable(x.seed, t) }

// state returns a topic at the newest processed view. w is nil if the caller does not wait.
func (x *indexes) state(t topic, w *watch) topicState {
	hash := x.hash(t)
	x.mu.RLock()
	defer x.mu.RUnlock()
	at, ok := x.changes[hash]
	if !ok {
		at = x.floor
	}
	s := topicState{view: x.view, index: at.Data, latest: x.clock.Data, version: max(sum(at), sum(x.members))}
	if t.showsServers() {
		// Servers are in the system shard, and do not advance the data revision.
		s.index, s.latest = s.version, sum(x.clock)
	}
	s.index = max(s.index, 1)
	if w != nil {
		s.changed = w.changed
	}
	return s
}

// watch registers a watcher of a topic, who must call release.
func (x *indexes) watch(t topic) *watch {
	hash := x.hash(t)
	x.mu.Lock()
	defer x.mu.Unlock()
	w := x.watches[hash]
	if w == nil {
		w = &watch{hash: hash, changed: make(chan struct{})}
		x.watches[hash] = w
	}
	w.watchers++
	x.watchers++
	return w
}

func (x *indexes) release(w *watch) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.watchers--
	if w.watchers--; w.watchers == 0 {
		delete(x.watches, w.hash)
	}
}

func (x *indexes) waiting() int64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return int64(x.watchers)
}

func (w *watch) wake() {
	close(w.changed)
	w.changed = make(chan struct{})
}

// clockOf returns the positions from which indexes are made. A drain changes responses, but is in the system shard, so
// its revision is added to that of the data.
func (x *indexes) clockOf(v *registry.View) record.Positions {
	at := v.At()
	at.Data += registry.DrainRevision(v)
	return at
}

// sum orders positions: both shards share one log, so every node passes through the same pairs.
func sum(at record.Positions) uint64 { return at.Data + at.System }

func comparePositions(a, b record.Positions) int { return cmp.Compare(sum(a), sum(b)) }

func sameRegionNames(a, b *registry.View) bool {
	return slices.EqualFunc(slices.Collect(a.Regions()), slices.Collect(b.Regions()),
		func(a, b *registry.RegionView) bool { return a.Alias == b.Alias && a.Name == b.Name })
}
