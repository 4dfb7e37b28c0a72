//go:build full

package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// TestRelay_Cycle: nobody hears of a region that is gone; three relays have the same of it and ask each other in a ring.
func TestRelay_Cycle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		d := w.region("delta")
		w.mesh(w.regions...)
		d.federate(a)
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		w.isolate(a, true)
		cutAt := time.Now()
		time.Sleep(15 * time.Second)
		count := func() (n int) {
			for _, s := range []*site{b, c, d} {
				n += s.store.counted(record.OpImport) + s.store.counted(record.OpReplace)
			}
			return n
		}
		before := count()
		time.Sleep(30 * time.Second)
		if n := count() - before; n > 3*firstChannels*3*5 { // idle heads, of which one in 10 s is written
			t.Errorf("%d imports of a region that is gone", n)
		}
		for _, s := range []*site{b, c, d} {
			if gone := time.Since(cutAt); s.age(a) < gone-3*time.Second {
				t.Errorf("%s: what it has of a region that is gone for %v is %v old", s.name, gone, s.age(a))
			}
		}
		w.converge(time.Second, b, c, d)
		w.isolate(a, false)
		w.converge(20 * time.Second)
	})
}
