package check

import (
	"fmt"
	"maps"
	"slices"

	"supercluster/chaos/history"
)

// keyHistory is what happened to the leases, locks and keys of a region in one of its lives. Keys never
// leave their region, so a new life owes nothing to the one before.
type keyHistory struct {
	name     string
	calls    []*history.Line
	messages []*history.Line
	final    *history.Watch // nil if the life ended before the run did
	// events has the first message that any watch received of each revision.
	events map[uint64]*history.Watch
}

type keyLives []*keyHistory

// keyHistories splits a history. It returns none for a tier without keys.
func keyHistories(lines []history.Line) (all keyLives) {
	current, lives := map[string]*keyHistory{}, map[string]int{}
	for i := range lines {
		l := &lines[i]
		if l.Type == history.Lived && l.Life != nil && !l.Life.Healed {
			lives[l.Region]++
			delete(current, l.Region)
		}
		if l.Type != history.Leased && l.Type != history.KeyWatched && l.Type != history.KeysRead {
			continue
		}
		h := current[l.Region]
		if h == nil {
			h = &keyHistory{name: fmt.Sprintf("%s, life %d", l.Region, lives[l.Region]), events: map[uint64]*history.Watch{}}
			current[l.Region], all = h, append(all, h)
		}
		h.add(l)
	}
	return all
}

func (h *keyHistory) add(l *history.Line) {
	switch {
	case l.Lease != nil:
		h.calls = append(h.calls, l)
	case l.Type == history.KeysRead:
		h.final = l.Watch
	case l.Watch != nil:
		h.messages = append(h.messages, l)
		if w := l.Watch; w.Event == history.WatchEvent && h.events[w.Revision] == nil {
			h.events[w.Revision] = w
		}
	}
}

func (h *keyHistory) revisions() []uint64 { return slices.Sorted(maps.Keys(h.events)) }

// watched returns the revision up to which the events are complete.
func (h *keyHistory) watched() (revision uint64) {
	for _, l := range h.messages {
		revision = max(revision, l.Watch.Revision)
	}
	return revision
}

// watches checks that every watch of keys receives every event once and in order.
func (all keyLives) watches() Result {
	r := Result{Name: "key watches"}
	for _, h := range all {
		h.checkOrder(&r)
		h.checkVersions(&r)
		h.checkPuts(&r)
	}
	return r.decide()
}

// checkOrder compares each watch with the events of all watches.
func (h *keyHistory) checkOrder(r *Result) {
	revisions, positions := h.revisions(), map[string]uint64{}
	for _, l := range h.messages {
		w, at := l.Watch, positions[l.Watch.Name]
		skipped := w.Revision + 1
		if w.Event == history.WatchEvent {
			r.Examined++
			if skipped = w.Revision; w.Revision <= at {
				r.violated("%s: %s received revision %d from %s after revision %d", h.name, w.Name, w.Revision, l.Node, at)
			}
			if first := h.events[w.Revision]; !slices.Equal(w.Changes, first.Changes) {
				r.violated("%s: at revision %d, %s received %v and %s received %v", h.name, w.Revision, w.Name, w.Changes, first.Name, first.Changes)
			}
		}
		if next, _ := slices.BinarySearch(revisions, at+1); next < len(revisions) && revisions[next] < skipped {
			r.violated("%s: %s missed revision %d on %s", h.name, w.Name, revisions[next], l.Node)
		}
		positions[w.Name] = max(at, w.Revision)
	}
	for _, name := range slices.Sorted(maps.Keys(positions)) {
		if h.final != nil && positions[name] < h.final.Revision {
			r.violated("%s: %s stopped at revision %d of %d", h.name, name, positions[name], h.final.Revision)
		}
	}
}

// checkVersions finds events that all watches have missed: each must continue the last version of its key,
// and together they must give the final keys.
func (h *keyHistory) checkVersions(r *Result) {
	keys := map[string]history.Change{}
	for _, revision := range h.revisions() {
		if h.final != nil && revision > h.final.Revision {
			break
		}
		for _, c := range h.events[revision].Changes {
			before, exists := keys[c.Key]
			if !exists {
				before.Created = revision
			}
			if c.Deleted && !exists || !c.Deleted && (c.Version != before.Version+1 || c.Created != before.Created) {
				r.violated("%s: at revision %d, %+v does not follow version %d of its key", h.name, revision, c, before.Version)
			}
			if keys[c.Key] = c; c.Deleted {
				delete(keys, c.Key)
			}
		}
	}
	if h.final == nil {
		return
	}
	read := map[string]history.Change{}
	for _, c := range h.final.Changes {
		read[c.Key] = c
	}
	if !maps.Equal(keys, read) {
		r.violated("%s: the events up to revision %d give %v, but the keys are %v", h.name, h.final.Revision, keys, read)
	}
}

// checkPuts requires an event for each acknowledged put.
func (h *keyHistory) checkPuts(r *Result) {
	watched := h.watched()
	for _, l := range h.calls {
		c := l.Lease
		if c.Key == "" || c.Outcome != history.OK || h.final == nil && c.Revision > watched {
			continue
		}
		if e := h.events[c.Revision]; e == nil || !slices.ContainsFunc(e.Changes, func(e history.Change) bool { return e.Key == c.Key && e.Value == c.Value }) {
			r.violated("%s: no watch received the put of %s at revision %d", h.name, c.Key, c.Revision)
		}
	}
}
