//go:build integration

package state_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

func TestTxn_BoundsTheExaminedRows(t *testing.T) {
	const keys, message = 1000, "examines more than 200000"
	w, puts := newRegion(t), keyTxn()
	for i := range keys {
		puts.Txn.Then = append(puts.Txn.Then, putKey(fmt.Sprint("k/", i), 1, 0))
	}
	w.take(t, puts, grantOp(1, 5, false), keyTxn(putKey("k/1", 1, 1)), keyTxn(putKey("big/1", 1<<20, 1)))
	all := record.Compare{Key: key("kv:k/"), Ranged: true, To: "k0", Target: record.CompareVersion, Operator: record.CompareLess, Number: 9}
	most := comparing(all, record.MaxExaminedRows/keys)
	w.take(t, most, most) // each transaction of an entry has its own budget
	w.refused(t, nest(comparing(all, 120), comparing(all, 120)), record.StatusTooLarge, message)

	// Large values count by their size, and a fence does not read the other keys under the name of its lock.
	w.refused(t, comparing(record.Compare{Key: key("kv:big/1"), Target: record.CompareValue, Operator: record.CompareNotEqual}, 1000), record.StatusTooLarge, message)
	fence := lockCompare("k", 1)
	fence.Operator = record.CompareNotEqual
	w.take(t, comparing(fence, 1000))
	fence.Key.Name = "big"
	w.refused(t, comparing(fence, 1000), record.StatusTooLarge, message)

	overlapping := keyTxn(slices.Repeat([]record.TxnOp{deleteKeys("k/")}, 220)...)
	w.refused(t, overlapping, record.StatusTooLarge, message)
	w.take(t, keyTxn(deleteKeys("k/")))
	w.refused(t, comparing(all, 120), record.StatusTooLarge, message) // old versions and tombstones

	m := state.Meter{Reader: w.kv, Interrupt: func() error { return errors.ErrUnsupported }}
	if _, err := state.Holds(&m, &all, 0); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("an interrupted scan returns %v", err)
	}
}

func TestTxn_BoundsTheChangedBytes(t *testing.T) {
	const size, message = 1 << 20, "changes more than 16777216 bytes"
	w, keep := newRegion(t), keyTxn()
	for i := range record.MaxChangedBytes / size {
		name := fmt.Sprintf("v%02d", i)
		w.take(t, keyTxn(putKey(name, size, 0)))
		w.take(t, keyTxn(putKey("n"+name+strings.Repeat("x", size), 0, 0)))
		keep.Txn.Then = append(keep.Txn.Then, record.TxnOp{Type: record.TxnPut, Key: key("kv:" + name), IgnoreValue: true})
	}
	w.refused(t, keep, record.StatusTooLarge, message)
	w.refused(t, keyTxn(deleteKeys("n")), record.StatusTooLarge, message)
	w.take(t, keyTxn(keep.Txn.Then[1:]...), keyTxn(deleteKeys("nv0")), keyTxn(deleteKeys("v")))
}
