package check

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"supercluster/chaos/history"
)

// locks checks that a token is granted, and accepted by a fenced put, only while it belongs to one of the
// oldest contenders. It derives the contenders at each revision from the events of the keys.
func (all keyLives) locks() Result {
	r := Result{Name: "locks"}
	for _, h := range all {
		h.checkTokens(&r)
	}
	return r.decide()
}

func (h *keyHistory) checkTokens(r *Result) {
	revisions, keys, watched := h.revisions(), map[string]uint64{}, h.watched()
	lastToken := map[string]uint64{}
	for _, c := range h.tokenUses() {
		if c.Revision > watched {
			break
		}
		for ; len(revisions) > 0 && revisions[0] <= c.Revision; revisions = revisions[1:] {
			for _, e := range h.events[revisions[0]].Changes {
				if keys[e.Key] = e.Created; e.Deleted {
					delete(keys, e.Key)
				}
			}
		}
		queue := maps.Clone(keys)
		maps.DeleteFunc(queue, func(key string, _ uint64) bool { return !strings.HasPrefix(key, c.Lock+"/") })
		holders := slices.Sorted(maps.Values(queue))[:min(len(queue), int(c.Permits))]
		if r.Examined++; !slices.Contains(holders, c.Token) {
			r.violated("%s: at revision %d, %s succeeded with token %d of %s, whose holders were %v", h.name, c.Revision, c.Call, c.Token, c.Lock, holders)
		}
		if c.Permits == 1 && c.Token < lastToken[c.Lock] {
			r.violated("%s: at revision %d, token %d of %s was valid after token %d", h.name, c.Revision, c.Token, c.Lock, lastToken[c.Lock])
		}
		lastToken[c.Lock] = max(lastToken[c.Lock], c.Token)
	}
}

// tokenUses returns the acquires and fenced puts that have succeeded, by revision. The events show which puts
// were applied, whatever their clients were told.
func (h *keyHistory) tokenUses() (uses []history.Lease) {
	applied := map[string]uint64{}
	for revision, w := range h.events {
		for _, e := range w.Changes {
			applied[e.Key+"="+e.Value] = revision
		}
	}
	for _, l := range h.calls {
		c := *l.Lease
		if c.Call == history.LeaseFenced {
			if revision := applied[c.Key+"="+c.Value]; revision != 0 {
				c.Outcome, c.Revision = history.OK, revision
			}
		}
		if c.Outcome == history.OK && (c.Call == history.LeaseAcquire || c.Call == history.LeaseFenced) {
			uses = append(uses, c)
		}
	}
	slices.SortStableFunc(uses, func(a, b history.Lease) int { return cmp.Compare(a.Revision, b.Revision) })
	return uses
}
