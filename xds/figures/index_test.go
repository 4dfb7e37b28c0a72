package figures

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"supercluster/internal/testutil/bubble"
)

// Statistics come, go and change places between runs of reports with the same names.
func TestIndex_FollowsTheNames(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, p := reporting(t, Limits{}, "a")
		services, totals := []int{0}, map[string]float64{}
		for n := range int64(100) {
			same := r.IntN(3) > 0
			if !same {
				services = r.Perm(4)[:1+r.IntN(4)]
			}
			var report []*dto.MetricFamily
			want, got := map[string]float64{}, map[string]float64{}
			for _, service := range services {
				name, rate := fmt.Sprint("s", service), float64(r.IntN(3))
				report = append(report, counter("cluster."+name+".upstream_rq_2xx", 5*rate, 5000*(n+1)))
				want[name], totals[name] = rate, totals[name]+5*rate
			}
			s.addFamilies(t, p, report)
			for _, row := range Merge(s.Traffic(byService)) {
				got[row.GetName()] = row.GetRequestsPerSecond()
			}
			if !maps.EqualFunc(got, want, near) || same && s.table.series != len(want) {
				t.Fatalf("seed %d, report %d: got %v in %d series, want %v", seed, n, got, s.table.series, want)
			}
		}
		for name, want := range totals {
			if got := s.table.names[who{tenant: "default", namespace: "default", name: name}].answers[1]; got != want {
				t.Errorf("seed %d: the metrics count %v requests for %s, want %v", seed, got, name, want)
			}
		}
	}
}

func TestPriority_ReportsWaitForConfiguration(t *testing.T) {
	for _, busy := range []time.Duration{0, 5 * busyPoll, time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			p := priority{busy: func() bool { return time.Since(began) < busy }}
			var reports sync.WaitGroup
			for range 3 {
				reports.Go(func() {
					if p.yield(); time.Since(began) != min(busy, maxYield) {
						t.Errorf("a report waited %s on a server that is busy for %s", time.Since(began), busy)
					}
				})
			}
			reports.Wait()
		})
	}
}
