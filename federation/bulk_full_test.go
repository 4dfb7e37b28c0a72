//go:build full

package federation

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"supercluster/region/record"
)

// TestMemory: a peer that fell far behind costs neither end memory beside the rows of their stores. 30,000 small changes, or
// 1,000,000 with SUPERCLUSTER_FEDERATION_FULL=1.
func TestMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	w := newUDP(t, 20*time.Millisecond)
	w.tuning.KeepRecords = 2_000_000
	defer w.close()
	n := sized(30_000, 1_000_000)
	a, b := w.behindBy(n, func(a *site, i int) { a.put(instance(fmt.Sprintf("web/%d", i%1000)), fmt.Sprint(i)) })
	// While memory is measured the receiver's store takes nothing: all that may wait waits then.
	var gate sync.RWMutex
	b.store.mu.Lock()
	b.store.refuse = func(*record.Op) error {
		gate.RLock()
		defer gate.RUnlock()
		return nil
	}
	b.store.mu.Unlock()
	measure := func() int64 {
		gate.Lock()
		defer gate.Unlock()
		time.Sleep(300 * time.Millisecond)
		return held()
	}
	first := measure()
	w.heal(a, b)
	worst, samples := int64(0), 0
	w.until(10*time.Minute, "all comes", func() bool {
		worst, samples = max(worst, measure()), samples+1
		time.Sleep(time.Duration(sized(100, 1000)) * time.Millisecond)
		return b.behind(a) == ""
	})
	t.Logf("%d changes: both ends held %d KiB before, and at most %d KiB in %d samples", n, first>>10, worst>>10, samples)
	if worst-first > 64<<20 {
		t.Errorf("%d bytes are held", worst-first)
	}
	if samples < 3 || worst < 1<<20 { // what is on its way at least
		t.Errorf("%d bytes in %d samples: that is no measurement", worst, samples)
	}
}
