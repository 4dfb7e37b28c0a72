package state_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

func compactKeysOp(namespace uint32, revision uint64) record.Op {
	return record.Op{Type: record.OpCompactKeys, CompactKeys: &record.CompactKeys{Tenant: 1, Namespace: namespace, Revision: revision}}
}

func advanceOp(revision uint64) record.Op {
	return record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: revision, Writer: record.Writer{Actor: "ada"}}}
}

func lockCompare(lock string, token uint64) record.Compare {
	return record.Compare{Key: key("kv:" + lock), Target: record.CompareLock, Operator: record.CompareEqual, Number: token}
}

// nest returns a transaction whose then-list has other transactions.
func nest(inner ...record.Op) record.Op {
	op := record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData}}
	for i := range inner {
		op.Txn.Then = append(op.Txn.Then, record.TxnOp{Type: record.TxnNested, Txn: inner[i].Txn})
	}
	return op
}

func TestKeys(t *testing.T) { keyHistory(t) }

// keyHistory covers the rules of keys that the model does not.
func keyHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	for _, step := range []func(*testing.T){w.onlyHoldersPassTheFence, w.nestingIsChecked, w.floorsBelongToANamespace, w.advanceLeavesAGap} {
		step(t)
	}
	return w
}

func (w *replica) onlyHoldersPassTheFence(t *testing.T) {
	var tokens []uint64
	contend := func(lock string, lease, permits uint64) {
		op := mustParse(t, fmt.Sprintf("put kv:%s - lease=%d", record.LockKey(lock, lease), lease))
		op.Txn.Then[0].Attributes.Flags = permits
		tokens = append(tokens, w.take(t, grantOp(lease, 5, false), op)[0].Position.Revision)
	}
	holders := func(lock string, want ...int) {
		t.Helper()
		var got []int
		for i, token := range tokens {
			op := mustParse(t, "put config:guarded 1")
			if op.Txn.Compare = []record.Compare{lockCompare(lock, token)}; w.op(t, op).Txn.Succeeded {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("contenders %v hold %s, want %v", got, lock, want)
		}
	}
	w.ok(t, "put kv:l/1 no-lease")
	contend("l/inner", 9, 0)
	contend("l", 8, 0) // arrival decides, not the order of the keys
	contend("l", 7, 0)
	holders("l", 1)
	w.take(t, revokeOp(8))
	holders("l", 2)
	contend("s", 11, 2)
	contend("s", 12, 2)
	contend("s", 13, 2)
	contend("s", 14, 3)
	holders("s", 3, 4)
	w.take(t, revokeOp(11), revokeOp(12))
	holders("s", 5) // the last one disagrees about the permits
	if locks, err := state.Locks(w.kv, key("kv:").Until(""), 9); err != nil || !slices.Equal(locks, []string{"l", "l/inner", "s"}) {
		t.Errorf("the locks are %q: %v", locks, err)
	}
}

func (w *replica) nestingIsChecked(t *testing.T) {
	put := mustParse(t, "put kv:n 1")
	w.refused(t, nest(put, nest(put)), record.StatusInvalid, "twice")
	w.refused(t, nest(put, mustParse(t, "del kv:n")), record.StatusInvalid, "puts and deletes")
	w.refused(t, nest(nest(mustParse(t, "put setting:n 1"))), record.StatusInvalid, "has a key of another")
	w.refused(t, nest(put, mustParse(t, "put kv:m 1 lease=99")), record.StatusNoLease, "does not exist")
	// The second comparison does not see the first put.
	if commits := w.take(t, nest(put, mustParse(t, "txn if version(kv:n)=0 then put kv:m 1"))); len(commits[0].Events) != 2 {
		t.Error(formatCommits(commits))
	}
}

func (w *replica) floorsBelongToANamespace(t *testing.T) {
	w.ok(t, "ns-create default other")
	at := w.summary(t).Positions.Data
	w.refused(t, compactKeysOp(1, at+1), record.StatusFuture, "does not exist yet")
	w.take(t, compactKeysOp(1, at), mustParse(t, "compact 1 3"))
	w.refused(t, compactKeysOp(1, at), record.StatusCompacted, "already compacted")
	w.refused(t, compactKeysOp(2, 3), record.StatusCompacted, "already compacted")
	for namespace, want := range map[uint32]uint64{1: at, 2: 3} {
		if got, err := state.KeyFloor(w.kv, 1, namespace); got != want || err != nil {
			t.Errorf("the floor of namespace %d is %d, want %d: %v", namespace, got, want, err)
		}
	}
}

func (w *replica) advanceLeavesAGap(t *testing.T) {
	before := w.ok(t, "put kv:g 1").Revision
	w.refused(t, advanceOp(record.MaxRevision+1), record.StatusInvalid, "at most")
	made := w.take(t, advanceOp(1000), advanceOp(999), advanceOp(1000), mustParse(t, "put kv:g 2"))
	read, err := state.Commits(w.kv, record.ShardData, before, 0)
	if err != nil || len(made) != 2 || made[0].Position.Revision != 1000 || formatCommits(read) != formatCommits(made) {
		t.Errorf("made:\n%sread:\n%s%v", formatCommits(made), formatCommits(read), err)
	}
	all := func(*record.Key) bool { return true }
	if events, covered, err := state.KeyChanges(w.kv, before, 1, 1<<20, all); len(events) != 0 || covered != 1000 || err != nil {
		t.Errorf("%d events up to %d: %v", len(events), covered, err)
	}
	w.ok(t, "compact 1 500")
	w.ok(t, "purge 1 1000")
	if rec, _, err := state.Get(w.kv, key("kv:g"), 500); string(rec.Value) != "1" || err != nil || w.summary(t).Purged.Data != 500 {
		t.Errorf("in the gap, the value is %q: %v", rec.Value, err)
	}
	if _, _, err := state.KeyChanges(w.kv, before, 10, 1<<20, all); !fault.Is(err, fault.Compacted) {
		t.Errorf("changes from before the floor: %v", err)
	}
}

func TestNesting_BoundsTheSelectedOperations(t *testing.T) {
	deletes := mustParse(t, "del kv:a")
	deletes.Txn.Then = slices.Repeat(deletes.Txn.Then, record.MaxOps)
	w, most := newRegion(t), slices.Repeat([]record.Op{deletes}, record.MaxNestedOps/record.MaxOps)
	w.take(t, nest(most...))
	w.refused(t, nest(append(most, mustParse(t, "del kv:a"))...), record.StatusTooLarge, "nested transactions run")
}

// A group or a request that is sent again gets its first answer, and changes nothing.
func TestKeyspace_Duplicates(t *testing.T) {
	groups := func() [][]record.Op {
		return [][]record.Op{
			{grantOp(1, 5, false), grantOp(1, 5, false), mustParse(t, "put kv:a 1 lease=1"), mustParse(t, "del kv:none"), grantOp(2, 5, false)},
			{advanceOp(500)},
			{advanceOp(400)},
			{mustParse(t, "txn if version(kv:a)=7 then del kv:a else put kv:b 1"), revokeOp(2), revokeOp(1), revokeOp(1), compactKeysOp(1, 501)},
		}
	}
	answer := func(r record.Result) string {
		if r.Txn == nil {
			return fmt.Sprint(statusNames[r.Status], r.Revision)
		}
		return fmt.Sprint(r.Revision, r.Txn.Succeeded, r.Txn.Changed)
	}
	for _, byRequest := range []bool{false, true} {
		w := newRegion(t)
		var entries []record.Entry
		var first []string
		for i, ops := range groups() {
			for j := 0; byRequest && j < len(ops); j++ {
				ops[j].Tenant, ops[j].RequestID = 1, fmt.Sprint(i, j)
			}
			entries = append(entries, record.Entry{Level: record.LevelHardened, Replica: 1, Boot: 1, Sequence: uint64(i), Ops: ops})
			for _, r := range w.apply(t, &entries[i]).Results {
				first = append(first, answer(r))
			}
		}
		want := []string{"ok1", "exists1", "2 true true", "2 true false", "ok2", "ok500", "ok500", "501 false true", "ok501", "ok502", "no-lease502", "ok502"}
		if !slices.Equal(first, want) {
			t.Fatalf("the answers are %q", first)
		}
		w.ok(t, "put kv:later 1")
		// With request IDs, the second round is a new group and the third repeats that group.
		for range 2 {
			var again []string
			for _, e := range entries {
				if byRequest {
					e.Sequence += 100
				}
				out := w.apply(t, &e)
				for _, r := range out.Results {
					if again = append(again, answer(r)); !r.Duplicate || len(out.Commits)+len(out.Leases) > 0 {
						t.Errorf("by request %v: an operation ran again: %s", byRequest, formatResult(r))
					}
				}
			}
			if !slices.Equal(again, want) {
				t.Errorf("by request %v: the answers became %q", byRequest, again)
			}
		}
	}
}

// Keys and the commit of an advance reach no channel, and the records after an advance still arrive.
func TestKeys_NeverLeaveTheRegion(t *testing.T) {
	home := feedHistory(t).home
	home.backfillAll(t, 1000)
	logged := func() (rows []byte) {
		each(t, home, record.SpaceFeedLog, func(key, value []byte) { rows = append(append(rows, key...), value...) })
		return rows
	}
	before := logged()
	home.take(t, grantOp(1, 5, false), mustParse(t, "put kv:a 1 lease=1"), advanceOp(1<<40), revokeOp(1))
	if !bytes.Equal(before, logged()) {
		t.Error("a channel has grown")
	}
	if home.take(t, mustParse(t, "put instance:web/1 after")); bytes.Equal(before, logged()) {
		t.Error("an instance was not exported")
	}
}
