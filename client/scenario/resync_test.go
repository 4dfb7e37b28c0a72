//go:build full

package scenario

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// whileAway runs a function while the clients are paused and have no stream. Pausing alone is not
// enough, because the changes would wait for them in their sockets.
func (s *suite) whileAway(t *testing.T, run func()) {
	t.Helper()
	s.clients.whilePaused(t, func() {
		must(t, s.KillAll())
		s.recoverNodes(t)
		run()
	})
}

// compaction discards the history that the clients need to resume. They must go to the current
// state in one step, and notice a deletion whose event no longer exists.
func (s *suite) compaction(t *testing.T) {
	const changed, deleted, same, added = "app/compact/changed", "app/compact/deleted", "app/compact/same", "app/compact/added"
	before := object{changed: 1, deleted: 1, same: 1}
	first := s.txn(t, before)
	hChanged, hDeleted, hSame := s.clients.watch(t, changed, 1), s.clients.watch(t, deleted, 1), s.clients.watch(t, same, 1)
	all := s.clients.prefix(t, "app/compact/", before)

	var revision uint64
	s.whileAway(t, func() {
		s.put(t, changed, 2)
		revision = s.put(t, changed, 3)
		s.put(t, added, 1)
		s.remove(t, deleted) // at the very revision of the compaction
		s.compact(t)
	})
	hChanged.reaches(t, 3)
	hChanged.isCurrent(t, revision)
	hDeleted.is(t, "not-found", func(s status) bool { return !s.Exists && s.Error == "not-found" })
	hSame.isCurrent(t, first)
	all.reaches(t, object{changed: 3, same: 1, added: 1})

	s.txn(t, object{changed: 4, deleted: 4})
	hChanged.reaches(t, 4)
	hDeleted.reaches(t, 4)
	all.reaches(t, object{changed: 4, deleted: 4, same: 1, added: 1})
}

// restore restores one backup twice. The region continues above the revision of the clients, so their
// position looks valid. The second time, it has also been written to before they reconnect.
func (s *suite) restore(t *testing.T) {
	const name, deleted, added = "app/restore/value", "app/restore/deleted", "app/restore/added"
	saved := object{name: "saved", deleted: "saved"}
	savedAt := s.txn(t, saved)
	one, all := s.clients.watch(t, name, "saved"), s.clients.prefix(t, "app/restore/", saved)
	backup := t.TempDir()
	s.cli(t, "", "backup", "create", "--out", backup)

	diverge := func(value string) uint64 {
		t.Helper()
		revision := s.txn(t, object{name: value, deleted: nil, added: value})
		one.reaches(t, value)
		all.reaches(t, object{name: value, added: value})
		return revision
	}
	advance := func(goal uint64) {
		t.Helper()
		for n := 0; s.put(t, "app/restore-filler", n) < goal; {
			n++
		}
	}
	restored := func() {
		t.Helper()
		one.reaches(t, "saved")
		one.isCurrent(t, savedAt)
		all.reaches(t, saved)
	}

	advance(savedAt + 50)
	lost := diverge("lost")
	s.restoreFrom(t, backup)
	restored()
	if revision := s.settle(t).Revision; revision <= lost {
		t.Fatalf("the restored region is at revision %d, which is not above %d", revision, lost)
	}

	diverge("lost again")
	s.clients.whilePaused(t, func() {
		s.restoreFrom(t, backup)
		advance(s.settle(t).Revision + 50)
	})
	restored()
	one.isCurrent(t, diverge("new"))
}

// entriesVariable sets the number of entries in manyEntries.
const entriesVariable = "SUPERCLUSTER_SCENARIO_ENTRIES"

// manyEntries watches a large prefix. The drivers report its size and the sum of its values, and
// every transaction changes these, so a partly applied one appears as an unexpected value.
func (s *suite) manyEntries(t *testing.T) {
	const batch = 125 // a transaction has at most 128 operations
	count, err := strconv.Atoi(cmp.Or(os.Getenv(entriesVariable), "1000"))
	if err != nil || count < 2*batch {
		t.Fatalf("%s must be a number of at least %d", entriesVariable, 2*batch)
	}
	name := func(i int) string { return fmt.Sprintf("app/many/%05d", i) }
	values := map[int]int{}
	summary := func() object {
		sum := 0
		for _, value := range values {
			sum += value
		}
		return object{"count": len(values), "sum": sum}
	}
	// change increments every step-th entry from first, for one batch, and deletes others.
	change := func(first, step int, remove ...int) {
		t.Helper()
		ops := object{}
		for i := first; i < count && len(ops) < batch; i += step {
			values[i]++
			ops[name(i)] = values[i]
		}
		for _, i := range remove {
			delete(values, i)
			ops[name(i)] = nil
		}
		_, err := s.commit(t.Context(), ops)
		must(t, err)
	}

	// The first handle sees the prefix grow, and the second loads all of it at once.
	watch := func(f fleet) *handle {
		t.Helper()
		return f.open(t, object{"op": "prefix", "prefix": "app/many/", "summary": true}, summary())
	}
	grown := watch(s.clients)
	for first := 0; first < count; first += batch {
		change(first, 1)
		grown.expect(summary())
	}
	grown.catchesUp(t)
	s.settle(t)
	loaded := watch(s.connect(t, nil))

	for round := range 20 {
		change(round, count/batch, count-1-round)
		grown.expect(summary())
		loaded.expect(summary())
	}
	grown.catchesUp(t)
	loaded.catchesUp(t)

	// After a compaction, the whole prefix is replaced in one step.
	s.whileAway(t, func() {
		change(0, 2, 1)
		loaded.expect(summary())
		change(0, 2, 3)
		loaded.reaches(t, summary())
		s.compact(t)
	})
	grown.reaches(t, summary())
	t.Logf("%d entries", count)
}
