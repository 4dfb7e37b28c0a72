//go:build integration

package federation

import (
	"fmt"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
)

// In virtual time, with a store that takes 2 ms for an entry and 10 µs for a key, a backlog must
// keep the importing store busy although the region also has 50 local writes per second.
func TestCatchUp_KeepsTheStoreBusy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const inTxn, perEntry, perKey = 128, 2 * time.Millisecond, 10 * time.Microsecond
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		txns := sized(80, 800)
		a, b := w.behindBy(txns, func(a *site, i int) {
			ops := make([]record.TxnOp, inTxn)
			for j := range ops {
				ops[j] = putOf(config(fmt.Sprintf("keys/%06d", i*inTxn+j)), fmt.Sprintf("%0100d", i*inTxn+j))
			}
			a.do(writing(ops...))
		})
		b.store.mu.Lock()
		b.store.lateness = func(op *record.Op) {
			if op.Import != nil {
				time.Sleep(perEntry + perKey*time.Duration(inTxn*len(op.Import.Records)))
			}
		}
		b.store.mu.Unlock()
		await := func(key int) time.Time {
			if !wait.Until(time.Minute, 20*time.Millisecond, func() bool {
				b.put(instance("local"), time.Now().String())
				_, found := b.of(a, config(fmt.Sprintf("keys/%06d", key)))
				return found
			}) {
				t.Fatalf("key %d has not arrived", key)
			}
			return time.Now()
		}
		entries := b.store.counted(record.OpImport)
		w.heal(a, b)
		first := await(0)
		took, work := await(txns*inTxn-1).Sub(first), perKey*time.Duration(txns*inTxn)
		t.Logf("%d keys took %v in %d entries; applying them takes %v", txns*inTxn, took, b.store.counted(record.OpImport)-entries, work)
		if took > 3*work {
			t.Error("the import took more than three times as long as applying its keys")
		}
	})
}
