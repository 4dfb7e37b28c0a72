//go:build integration

package spill

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSimulation(t *testing.T) {
	const regions, jump, settled, end = 20, 30, 60, 180
	for seed := range uint64(5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, capacity := rand.New(rand.NewPCG(seed, 0)), map[uint64]float64{}
			all, changes := make([]*simulated, regions), make([]int, regions)
			for n := range all {
				capacity[uint64(n)] = 1000 + 2000*random.Float64()
				all[n] = &simulated{actual: capacity[uint64(n)] * (0.1 + 0.4*random.Float64()), heard: make([]int, regions)}
				for i := range regions { // they lie on a ring
					all[n].options = append(all[n].options, uint64((n+regions+(i+1)/2*(1-i%2*2))%regions))
				}
			}
			for now := range end {
				for n, r := range all {
					if now == jump && n < 8 && n%2 == 0 { // they have neighbors in common
						r.actual = 2 * capacity[uint64(n)]
					}
					if r.step(random, all, capacity) && now >= settled {
						changes[n]++
					}
				}
				if most := highestUtilization(all, capacity); now >= jump+15 && most > 0.95 {
					t.Fatalf("after %d s, a region is at %.0f%% of its capacity", now-jump, 100*most)
				}
			}
			if slices.Max(changes) > 1 {
				t.Errorf("the shares keep changing under steady load: %v", changes)
			}
		})
	}
}
