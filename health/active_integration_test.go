//go:build integration

package health

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestActive_TenThousand: with bounded probes in flight every check is still probed in each interval, and
// simultaneous transitions share operations.
func TestActive_TenThousand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w := newRegion(t), newBackends()
		const n = 10000
		for i := range n / 100 {
			for j := range 100 {
				in := tcpInstance(fmt.Sprintf("web%d", i), fmt.Sprint(j), 10)
				in.Address, in.Port = fmt.Sprintf("10.1.%d.%d", i, j+1), 80
				r.register(in)
			}
		}
		w.takes = 500 * time.Millisecond
		r.counts()
		t.Cleanup(run(t, w.attach(r.node("n1"))))
		time.Sleep(21 * time.Second)
		synctest.Wait()
		for i := range n / 100 {
			for j := range 100 {
				at := fmt.Sprintf("10.1.%d.%d:80", i, j+1)
				if got := len(w.since(at, 0)); got < 2 || got > 3 {
					t.Fatalf("%s was probed %d times in two intervals", at, got)
				}
				if h := r.health(fmt.Sprintf("web%d", i), fmt.Sprint(j)); h != passing {
					t.Fatalf("%s is %v", at, h)
				}
			}
		}
		if w.maxInFlight > defaultMaxProbes {
			t.Errorf("%d probes in flight, the limit is %d", w.maxInFlight, defaultMaxProbes)
		}
		if p, s := r.counts(); s != n || p > n/8 {
			t.Errorf("%d checks made %d operations with %d transitions", n, p, s)
		}
	})
}
