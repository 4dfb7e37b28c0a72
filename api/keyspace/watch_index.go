package keyspace

import (
	"cmp"
	"slices"

	"supercluster/region/record"
)

// maxCollected bounds the pairs of an event and a span that an index collects at a time.
const maxCollected = 1 << 18

// watchers is a set.
type watchers map[*watcher]struct{}

// group is the watchers of one span. They share the events that are collected for it.
type group struct {
	watchers watchers
	// all has the collected events. The others are filled when a watcher with a filter needs them.
	all, puts, deletes run
	filtered           bool
	// notified is the last revision for which a group of notices has fired.
	notified uint64
}

// run is events in the order of their revisions, and their size.
type run struct {
	events []*Event
	size   int
}

func (r *run) add(e *Event) { r.events, r.size = append(r.events, e), r.size+sizeOf(&e.Record) }

// eventsOf returns the collected events that a watcher wants. The size includes those that it skips at the
// start, because they stay in memory with the others.
func (g *group) eventsOf(w *watcher) (r run) {
	if (w.NoPut || w.NoDelete) && !g.filtered {
		g.filtered = true
		for _, e := range g.all.events {
			if e.Type == record.EventPut {
				g.puts.add(e)
			} else {
				g.deletes.add(e)
			}
		}
	}
	switch {
	case w.NoPut && w.NoDelete:
	case w.NoPut:
		r = g.deletes
	case w.NoDelete:
		r = g.puts
	default:
		r = g.all
	}
	first, _ := slices.BinarySearchFunc(r.events, w.next, func(e *Event, next uint64) int { return cmp.Compare(e.Record.ModifyRevision, next) })
	r.events = slices.Clip(r.events[first:]) // appending must not change what others share
	return r
}

// index finds the watchers of a key within one namespace, and collects events for them.
type index struct {
	keys  map[string]*group
	spans *spanTree
	// touched has the groups with events. collected counts those events once for each group, and
	// deliveries once for each watcher.
	touched               []*group
	collected, deliveries int
}

func newIndex() *index { return &index{keys: map[string]*group{}} }

func (x *index) empty() bool { return len(x.keys) == 0 && x.spans == nil }

func (x *index) groupOf(span Span) *group {
	if span.Single() {
		return x.keys[span.From]
	}
	return x.spans.find(span)
}

func (x *index) add(w *watcher) {
	g := x.groupOf(w.Span)
	if g == nil {
		if g = (&group{watchers: watchers{}}); w.Single() {
			x.keys[w.From] = g
		} else {
			x.spans = x.spans.insert(w.Span, g)
		}
	}
	g.watchers[w] = struct{}{}
}

func (x *index) remove(w *watcher) {
	g := x.groupOf(w.Span)
	switch delete(g.watchers, w); {
	case len(g.watchers) > 0:
	case w.Single():
		delete(x.keys, w.From)
	default:
		x.spans = x.spans.remove(w.Span)
	}
}

// each calls fn with every group that watches a key, until it returns false. It reports whether it never did.
func (x *index) each(key string, fn func(*group) bool) bool {
	g := x.keys[key]
	return (g == nil || fn(g)) && x.spans.each(key, fn)
}

func (x *index) watches(key string) bool {
	return !x.each(key, func(*group) bool { return false })
}

// collect adds an event to the groups that watch its key.
func (x *index) collect(e *record.Event) {
	var shared *Event
	x.each(e.Record.Key.Name, func(g *group) bool {
		if shared == nil {
			shared = &Event{Event: *e}
		}
		if g.all.add(shared); len(g.all.events) == 1 {
			x.touched = append(x.touched, g)
		}
		x.collected, x.deliveries = x.collected+1, x.deliveries+len(g.watchers)
		return true
	})
}

func (x *index) overflows() bool { return x.collected > maxCollected }

// reset forgets the collected events.
func (x *index) reset() {
	for _, g := range x.touched {
		*g = group{watchers: g.watchers}
	}
	clear(x.touched)
	x.touched, x.collected, x.deliveries = x.touched[:0], 0, 0
}

// all returns every watcher.
func (x *index) all() (all []*watcher) {
	add := func(g *group) {
		for w := range g.watchers {
			all = append(all, w)
		}
	}
	for _, g := range x.keys {
		add(g)
	}
	x.spans.walk(add)
	return all
}
