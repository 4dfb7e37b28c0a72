package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"supercluster/region/record"
)

// The leader reads the summary every second, and each write replaces the counters that it adds up.
func TestScan_CountersCostTheSameAfterManyWrites(t *testing.T) {
	const writes = 300
	r := start(t, testConfig(vfs.NewMem()))
	for i := range writes {
		r.must(benchPut(i))
	}
	rows, release, err := r.Pin()
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	it, err := rows.Scan([]byte{record.SpaceCounters}, []byte{record.SpaceCounters + 1}, false)
	if err != nil {
		t.Fatal(err)
	}
	found, current := 0, 0
	for ; it.Next(); found++ {
		if n, err := record.DecodeCounters(it.Value()); err == nil && n.Keys >= writes {
			current++
		}
	}
	steps := it.(*iterator).iter.Stats().ForwardStepCount[pebble.InternalIterCall]
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	if current != 2 {
		t.Errorf("%d rows count all keys, want that of the tenant and that of the namespace", current)
	}
	if steps > 2*found {
		t.Errorf("%d steps for %d rows", steps, found)
	}
}
