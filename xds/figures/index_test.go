package figures

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"supercluster/test/testutil/bubble"
	"supercluster/xds/envoystats"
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

// countingFollower keeps one entry for each statistic.
type countingFollower struct{ kept, added, resolved int }

func (f *countingFollower) Resolve(stats []envoystats.Stat) int {
	f.kept = len(stats)
	f.resolved++
	return f.kept
}

func (f *countingFollower) Add([]envoystats.Stat, time.Duration, time.Time) { f.added = f.kept }

func TestIndex_ProxiesShareABudget(t *testing.T) {
	s, a := reporting(t, Limits{Indexed: 10, PerProxy: 1}, "a")
	b := s.join(Proxy{ID: "b", Tenant: "default", Namespace: "default"})
	followers := map[*proxy]*countingFollower{a: {}, b: {}}
	a.Follower, b.Follower = followers[a], followers[b]
	send := func(p *proxy, kept, total int, services ...string) {
		t.Helper()
		var report []*dto.MetricFamily
		for _, name := range services {
			report = append(report, counter("cluster."+name+".upstream_rq_2xx", 5, 5000))
		}
		s.addFamilies(t, p, report)
		if f := followers[p]; len(p.index.sources) != kept || f.kept != kept || s.table.indexed != total || f.added != len(services) || len(p.series) != 1 {
			t.Fatalf("%d names kept, want %d; %d entries, want %d; %d series, follower %+v", len(p.index.sources), kept, s.table.indexed, total, len(p.series), f)
		}
	}
	send(a, 4, 8, "w", "x", "y", "z") // names beyond PerProxy count too
	send(b, 0, 8, "x", "y")
	send(a, 3, 6, "x", "y", "z")
	send(b, 2, 10, "x", "y")
	send(b, 0, 6, "x", "y", "z")
	s.forget(a)
	send(b, 3, 6, "x", "y", "z")
	send(b, 0, 0, strings.Repeat("x", 2000))
	send(b, 0, 0)
}

func TestIndex_ALargeReportIsIndexedOnce(t *testing.T) {
	s, p := reporting(t, Limits{}, "a")
	var f countingFollower
	p.Follower = &f
	for range 2 {
		s.addFamilies(t, p, []*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 5, 1), counter(strings.Repeat("x", 1<<20), 1, 1)})
	}
	if f.resolved != 1 {
		t.Errorf("%d calls of Resolve, want 1", f.resolved)
	}
}
