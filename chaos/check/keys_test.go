package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/chaos/history"
)

// keyScript is a correct history: lease 1 holds a lock and expires, and lease 2 takes the lock over. The
// map has the positions of the lines that faults are planted in.
func keyScript() ([]history.Line, map[string]int) {
	s, at := &script{}, map[string]int{}
	call := func(name string, c history.Lease) {
		at[name] = len(s.lines)
		c.Sent, c.TTL, c.Lock, c.Permits = int64(len(s.lines))*int64(time.Millisecond), int64(3*time.Millisecond), "l", 1
		if c.Outcome == "" {
			c.Outcome = history.OK
		}
		s.add(history.Line{Type: history.Leased, Region: "dc1", Lease: &c})
	}
	event := func(name string, revision uint64, changes ...history.Change) {
		for _, watch := range []string{"a", "b"} {
			at[name+" "+watch] = len(s.lines)
			s.add(history.Line{Type: history.KeyWatched, Region: "dc1", Watch: &history.Watch{
				Name: watch, Event: history.WatchEvent, Revision: revision, Changes: slices.Clone(changes),
			}})
		}
	}
	second, guarded := history.Change{Key: "l/2", Created: 4, Version: 1}, history.Change{Key: "g", Value: "y", Created: 5, Version: 2}
	call("grant", history.Lease{Call: history.LeaseGrant, ID: 1})
	call("put", history.Lease{Call: history.LeasePut, ID: 1, Key: "k", Value: "v", Revision: 2})
	event("put", 2, history.Change{Key: "k", Value: "v", Created: 2, Version: 1})
	call("acquire", history.Lease{Call: history.LeaseAcquire, ID: 1, Token: 3, Revision: 3})
	event("first", 3, history.Change{Key: "l/1", Created: 3, Version: 1})
	call("wait", history.Lease{Call: history.LeaseAcquire, ID: 2, Revision: 4, Outcome: history.Fail})
	event("second", 4, second)
	call("keep", history.Lease{Call: history.LeaseKeep, ID: 1})
	call("fenced", history.Lease{Call: history.LeaseFenced, ID: 1, Token: 3, Key: "g", Value: "x", Revision: 5})
	event("fenced", 5, history.Change{Key: "g", Value: "x", Created: 5, Version: 1})
	event("expiry", 6, history.Change{Key: "k", Deleted: true}, history.Change{Key: "l/1", Deleted: true})
	call("late", history.Lease{Call: history.LeaseKeep, ID: 1, Outcome: history.Fail, Gone: true})
	call("next", history.Lease{Call: history.LeaseFenced, ID: 2, Token: 4, Key: "g", Value: "y", Outcome: history.Unknown})
	event("next", 7, guarded)
	s.add(history.Line{Type: history.KeysRead, Region: "dc1", Watch: &history.Watch{Revision: 7, Changes: []history.Change{guarded, second}}})
	return s.lines, at
}

func TestKeys_FindPlantedFaults(t *testing.T) {
	_, at := keyScript()
	drop := func(names ...string) func([]history.Line) {
		return func(l []history.Line) {
			for _, name := range names {
				l[at[name]] = history.Line{}
			}
		}
	}
	for _, c := range []struct {
		name, checker, says string
		plant               func([]history.Line)
	}{
		{"nothing", "", "", drop()},
		{"a revocation", "", "", func(l []history.Line) {
			l[at["keep"]].Lease.TTL, l[at["wait"]].Lease = 1e9, &history.Lease{Call: history.LeaseRevoke, ID: 1}
			l[at["late"]].Lease.ID = 3
		}},
		{"keys deleted early", "leases", "was promised until", func(l []history.Line) { l[at["keep"]].Lease.TTL = int64(6 * time.Millisecond) }},
		{"renewed after the end", "leases", "was promised until", func(l []history.Line) { l[at["late"]].Lease.Gone, l[at["late"]].Lease.Outcome = false, history.OK }},
		{"gone early", "leases", "was promised until", func(l []history.Line) { l[at["put"]].Lease.Gone = true }},
		{"two holders", "locks", "whose holders were [3]", func(l []history.Line) { l[at["wait"]].Lease.Outcome, l[at["wait"]].Lease.Token = history.OK, 4 }},
		{"a stale token, unacknowledged", "locks", "whose holders were [4]", func(l []history.Line) { l[at["next"]].Lease.Token = 3 }},
		{"one watch misses an event", "key watches", "b missed revision 4", drop("second b")},
		{"all miss a put", "key watches", "no watch received the put of k", drop("put a", "put b")},
		{"all miss a version", "key watches", "does not follow version 0", drop("fenced a", "fenced b")},
		{"all miss a deletion", "key watches", "but the keys are", drop("expiry a", "expiry b")},
		{"a watch stops", "key watches", "b stopped at revision 6", drop("next b")},
		{"reordered", "key watches", "received revision 3 from  after revision 4", func(l []history.Line) {
			l[at["first b"]], l[at["second b"]] = l[at["second b"]], l[at["first b"]]
		}},
		{"repeated", "key watches", "received revision 3 from  after revision 3", func(l []history.Line) { l[at["wait"]] = l[at["first a"]] }},
		{"half a revision", "key watches", "at revision 6, b received", func(l []history.Line) { w := l[at["expiry b"]].Watch; w.Changes = w.Changes[:1] }},
		{"progress too early", "key watches", "a missed revision 4", func(l []history.Line) {
			l[at["wait"]] = history.Line{Type: history.KeyWatched, Region: "dc1", Watch: &history.Watch{Name: "a", Event: history.WatchProgress, Revision: 4}}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines, _ := keyScript()
			c.plant(lines)
			keys := keyHistories(lines)
			for _, r := range []Result{keys.leases(), keys.locks(), keys.watches()} {
				if c.checker == "" && !r.Passed() || c.checker == r.Name && !strings.Contains(strings.Join(r.Examples, "\n"), c.says) {
					t.Errorf("%+v", r)
				}
			}
		})
	}
}

// A region that has gone back in time repeats its revisions and tokens.
func TestKeys_EachLifeStandsAlone(t *testing.T) {
	first, _ := keyScript()
	second, _ := keyScript()
	keys := keyHistories(slices.Concat(first[:len(first)-1], []history.Line{{Type: history.Lived, Region: "dc1", Life: &history.Life{}}}, second))
	for _, r := range []Result{keys.leases(), keys.locks(), keys.watches()} {
		if !r.Passed() {
			t.Errorf("%+v", r)
		}
	}
}
