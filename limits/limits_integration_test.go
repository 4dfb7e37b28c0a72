//go:build integration

package limits

import (
	"math/rand/v2"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// Once the burst is used up, each second admits 99 to 101 % of the rate: however the load is spread, while any node dies, and when it is back.
func TestRate_OverThreeNodes(t *testing.T) {
	for seed := range uint64(6) {
		bubble.Test(t, func(t *testing.T) {
			r, rnd, rate := newRegion(t), rand.New(rand.NewPCG(seed, 1)), rateOf(1000, time.Second)
			to := func() int { return rnd.IntN(6) }
			if seed >= 3 { // all of it jumps from node to node
				to = func() int { return int(time.Now().UnixMilli() / 300) }
			}
			r.offer(rnd, 3000, rate, to)
			for second := range 6 {
				switch victim := nodeNames[seed%3]; second {
				case 2:
					time.AfterFunc(500*time.Millisecond, func() { r.cut(victim) })
				case 4:
					time.AfterFunc(500*time.Millisecond, func() { r.start(victim) })
				}
				if n, _ := r.offer(rnd, 2000, rate, to); n < 990 || n > 1010 {
					t.Errorf("seed %d, second %d: %d admitted", seed, second, n)
				}
			}
		})
	}
}
