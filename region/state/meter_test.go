package state_test

import (
	"slices"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

func keyTxn(ops ...record.TxnOp) record.Op {
	return record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Then: ops}}
}

func putKey(name string, size int, lease uint64) record.TxnOp {
	return record.TxnOp{Type: record.TxnPut, Key: record.KVKey(1, 1, name), Value: make([]byte, size), Lease: lease}
}

func deleteKeys(prefix string) record.TxnOp {
	return record.TxnOp{Type: record.TxnDeleteRange, Range: record.KVKey(1, 1, prefix).Until(record.PrefixEnd(prefix))}
}

func comparing(c record.Compare, n int) record.Op {
	op := keyTxn(putKey("other", 1, 0))
	op.Txn.Compare = slices.Repeat([]record.Compare{c}, n)
	return op
}

func TestMeter_TheLargestStepsAreFree(t *testing.T) {
	m, charged := state.Meter{}, 0
	for _, rows := range []int{1, 9e6, 2, 8e6, 3, 7e6, 4, 6e6, 5} {
		m.Add(rows)
		charged = m.EndStep()
	}
	if charged != 15 {
		t.Errorf("%d rows are charged", charged)
	}
}

func TestLease_BoundsWhatItsEndChanges(t *testing.T) {
	w := newRegion(t)
	w.take(t, grantOp(1, 5, false), grantOp(2, 5, true))
	long := func(letter string, lease uint64) record.Op {
		return keyTxn(putKey(strings.Repeat(letter, record.MaxLeaseNameBytes/2), 0, lease))
	}
	w.take(t, long("a", 1))
	w.take(t, long("b", 1))
	w.refused(t, keyTxn(putKey("c", 0, 1)), record.StatusTooLarge, "at most 4194304 bytes")
	w.take(t, long("a", 0))
	w.take(t, keyTxn(putKey("c", record.MaxReleaseValue+1, 1)), keyTxn(putKey("d", record.MaxReleaseValue, 2)))

	grow, attach := putKey("d", record.MaxReleaseValue+1, 0), putKey("c", 0, 2)
	grow.IgnoreLease, attach.IgnoreValue = true, true
	for _, op := range []record.TxnOp{putKey("d", record.MaxReleaseValue+1, 2), grow, attach} {
		w.refused(t, keyTxn(op), record.StatusTooLarge, "values of at most 262144 bytes")
	}
	w.take(t, revokeOp(1), revokeOp(2))
}

func TestLock_AnExistingKeyJoinsAtTheEnd(t *testing.T) {
	w := newRegion(t)
	w.take(t, grantOp(1, 5, false), grantOp(2, 5, false), grantOp(3, 5, false))
	for _, step := range []struct{ line, want string }{
		{"put kv:L/2 -", ""},
		{"put kv:L/3 - lease=1", ""},
		{"put kv:L/1 - lease=1", "1"},
		{"put kv:L/3 - lease=3", "13"},
		{"put kv:L/2 - lease=2", "132"},
		{"put kv:L/1 new lease=1", "132"},
		{"put kv:L/1 -", "32"},
		{"put kv:L/1 - lease=1", "321"},
	} {
		for _, revision := range []uint64{0, w.ok(t, step.line).Revision} {
			q, err := state.ReadQueue(w.kv, key("kv:L"), revision)
			got := ""
			for i := range q {
				got += record.LeaseHex(q[i].Lease)
			}
			if got != step.want || err != nil {
				t.Errorf("after %q, the queue at revision %d is %q, want %q: %v", step.line, revision, got, step.want, err)
			}
		}
	}
	w.take(t, revokeOp(1), revokeOp(2), keyTxn(deleteKeys("L/")))
	if n := w.rows(t, record.SpaceLocks); n != 0 {
		t.Errorf("%d contenders remain", n)
	}
}
