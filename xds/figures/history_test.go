package figures

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

const (
	byService = pb.TrafficBy_TRAFFIC_BY_SERVICE
	byRoute   = pb.TrafficBy_TRAFFIC_BY_ROUTE
	byProxy   = pb.TrafficBy_TRAFFIC_BY_PROXY
)

// reporting returns a server and a proxy that is connected to it.
func reporting(t testing.TB, l Limits, id string) (*Server, *proxy) {
	t.Helper()
	s, err := New(Config{Limits: l})
	if err != nil {
		t.Fatal(err)
	}
	return s, s.join(Proxy{ID: id, Tenant: "default", Namespace: "default"})
}

func historyOf(by pb.TrafficBy, name string, nodes ...*Server) *pb.GetTrafficHistoryResponse {
	var parts []*pb.GetTrafficHistoryResponse
	for _, s := range nodes {
		parts = append(parts, s.History(&pb.GetTrafficHistoryRequest{By: by, Tenant: "default", Namespace: "default", Name: name}, time.Now()))
	}
	return MergeHistory(parts, time.Now())
}

func near(a, b float64) bool { return math.Abs(a-b) < 1e-3 }

// took reports n responses that took at most ms.
func took(name string, n uint64, ms float64, at int64) *dto.MetricFamily {
	h := &dto.Histogram{SampleCount: &n, Bucket: []*dto.Bucket{{UpperBound: proto.Float64(ms), CumulativeCount: &n}}}
	return &dto.MetricFamily{Name: &name, Metric: []*dto.Metric{{Histogram: h, TimestampMs: &at}}}
}

func TestHistory_AddsUpNodesAndPorts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, pa := reporting(t, Limits{}, "a")
		b, second := reporting(t, Limits{}, "b")
		for range 20 * 12 {
			time.Sleep(1700 * time.Millisecond) // the reports do not line up with the intervals
			at := time.Now().UnixMilli()
			a.addFamilies(t, pa, []*dto.MetricFamily{
				counter("cluster.web.upstream_rq_2xx", 40, at), counter("cluster.web/default/admin.upstream_rq_2xx", 5, at),
				took("cluster.web.upstream_rq_time", 45, 10, at), counter("cluster.pay.upstream_rq_2xx", 10, at),
				counter("vhost.h.route.web.upstream_rq_2xx", 15, at),
			})
			time.Sleep(3300 * time.Millisecond)
			at = time.Now().UnixMilli()
			b.addFamilies(t, second, []*dto.MetricFamily{counter("cluster.web.upstream_rq_5xx", 5, at), took("cluster.web.upstream_rq_time", 5, 1000, at)})
		}
		points := historyOf(byService, "web", a, b).GetPoints()
		if len(points) != 90 || len(a.table.history.intervals) > 92 {
			t.Fatalf("%d points of %d stored intervals after 20 minutes, want 15 minutes", len(points), len(a.table.history.intervals))
		}
		for _, p := range points {
			p50, p99 := p.GetP50().AsDuration().Milliseconds(), p.GetP99().AsDuration().Milliseconds()
			if !near(p.GetRequestsPerSecond(), 10) || !near(p.GetErrorPercent(), 10) || p50 < 5 || p50 > 10 || p99 < 500 || p99 > 1000 {
				t.Fatalf("want 10 requests per second, 10%% errors, a fast median and a slow p99: %v", p)
			}
		}
		if got := historyOf(byRoute, "web", a, b).GetPoints()[0].GetRequestsPerSecond(); !near(got, 3) {
			t.Errorf("the route has %v requests per second, want 3", got)
		}
		if got := historyOf(byProxy, "a", a, b).GetPoints()[0].GetRequestsPerSecond(); !near(got, 11) {
			t.Errorf("the proxy has %v requests per second, want the 11 of its services", got)
		}
		other := a.History(&pb.GetTrafficHistoryRequest{By: byService, Tenant: "acme", Namespace: "default", Name: "web"}, time.Now())
		if len(other.GetPoints()) != 0 {
			t.Errorf("another tenant's service of the same name has points: %v", other)
		}
	})
}

// No point is too high for the first report, or too low for one that is still to come to another node.
func TestHistory_WaitsForTheSlowestProxy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, _ := reporting(t, Limits{}, "a")
		b, _ := reporting(t, Limits{}, "b")
		slow := b.join(Proxy{ID: "slow", Tenant: "default", Namespace: "default", Interval: 20 * time.Second})
		var points []*pb.TrafficPoint
		for second := 1; second < 90; second++ {
			if time.Sleep(time.Second); second%20 == 0 {
				b.addFamilies(t, slow, []*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 200, time.Now().UnixMilli())})
			}
			points = historyOf(byService, "web", a, b).GetPoints()
			for _, p := range points {
				if !near(p.GetRequestsPerSecond(), 10) {
					t.Fatalf("after %d s: %v, want 10 requests per second", second, p)
				}
			}
		}
		if len(points) != 6 {
			t.Errorf("%d points, want 6", len(points))
		}
	})
}

func TestHistory_OutlivesTheProxyAndExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, p := reporting(t, Limits{}, "a")
		time.Sleep(5 * time.Second)
		s.addFamilies(t, p, []*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 50, 1)})
		s.forget(p)
		if got := historyOf(byService, "web", s).GetPoints(); len(got) != 0 {
			t.Fatalf("an incomplete interval is returned: %v", got)
		}
		time.Sleep(35 * time.Second)
		got := historyOf(byService, "web", s).GetPoints()
		if len(got) != 3 || !near(got[0].GetRequestsPerSecond(), 5) || got[2].GetRequestsPerSecond() != 0 || got[2].GetP50() != nil {
			t.Fatalf("want one point with requests and two without: %v", got)
		}
		time.Sleep(15 * time.Minute)
		if got := historyOf(byService, "web", s).GetPoints(); len(got) != 0 {
			t.Fatalf("points older than 15 minutes: %v", got)
		}
	})
}

func TestHistory_GetsShorterAtItsLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		full, p := reporting(t, Limits{Points: 100}, "a")
		roomy, q := reporting(t, Limits{}, "b")
		for range 60 {
			time.Sleep(period)
			var report []*dto.MetricFamily
			for n := range 9 {
				report = append(report, counter(fmt.Sprintf("cluster.s%d.upstream_rq_2xx", n), 5, time.Now().UnixMilli()))
			}
			full.addFamilies(t, p, report)
			roomy.addFamilies(t, q, report)
			stored := 0
			for _, in := range full.table.history.intervals {
				stored += in.size()
			}
			if stored > 100 {
				t.Fatalf("%d points are stored, with a limit of 100", stored)
			}
		}
		got := historyOf(byService, "s8", full, roomy)
		if n := len(got.GetPoints()); n != 9 || time.Since(got.GetStart().AsTime()) != 100*time.Second {
			t.Fatalf("%d points since %v, want the 9 complete intervals of the last 100 s", n, got.GetStart().AsTime())
		}
		for _, p := range got.GetPoints() {
			if !near(p.GetRequestsPerSecond(), 2) {
				t.Fatalf("a point lacks the requests of one node: %v", p)
			}
		}
	})
}

// Long periods and a clock that is set back add to intervals that have been packed.
func TestHistory_PackingChangesNoPoint(t *testing.T) {
	r, h, now := rand.New(rand.NewPCG(1, 2)), history{limit: 1000}, startOf(1000)
	tracks := make([]track, 5)
	for n := range tracks {
		tracks[n].key = keyOf(byService, "default", "default", fmt.Sprint("s", n))
	}
	type place struct {
		key    historyKey
		number int64
	}
	want := map[place]point{}
	for range 400 {
		now = now.Add(time.Duration(r.IntN(44)-20) * time.Second)
		var c counts
		c.answers[r.IntN(classes)], c.times[r.IntN(buckets)] = r.Float64(), r.Float64()
		track, shares := &tracks[r.IntN(len(tracks))], h.divide(now, time.Second<<r.IntN(7))
		h.add(track, &c, shares)
		for _, s := range shares {
			p := want[place{track.key, s.number}]
			accumulate(p.answers[:], c.answers[:], s.part)
			accumulate(p.times[:], c.times[:], s.part)
			want[place{track.key, s.number}] = p
		}
	}
	open, points := 0, 0
	h.divide(now.Add(2*maxPeriod), period)
	for _, in := range h.intervals {
		if in.number < intervalAt(now) {
			open += len(in.points)
		}
		in.each(func(key historyKey, p point) {
			if points++; p != want[place{key, in.number}] {
				t.Fatalf("interval %d has %v, want %v", in.number, p, want[place{key, in.number}])
			}
		})
		for _, track := range tracks {
			p, ok := in.find(track.key)
			if expected, exists := want[place{track.key, in.number}]; p != expected || ok != exists {
				t.Fatalf("interval %d: found %v, want %v", in.number, p, expected)
			}
		}
	}
	if open != 0 || points != h.size || points < 100 {
		t.Errorf("%d points, counted as %d, of which %d old ones are not packed", points, h.size, open)
	}
}

// BenchmarkHistory_10000Services records 15 minutes in which every service has requests.
func BenchmarkHistory_10000Services(b *testing.B) {
	keys := make([]historyKey, 10_000)
	for n := range keys {
		keys[n] = keyOf(byService, "default", "default", fmt.Sprint("s", n))
	}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	for b.Loop() {
		before, h := heap(), history{limit: Limits{}.withDefaults().Points}
		for n := range historyLength {
			for _, key := range keys {
				h.add(&track{key: key}, &counts{answers: [classes]float64{1: 1}}, h.divide(startOf(1000+n), period))
			}
		}
		b.ReportMetric(heap()-before, "MB")
		b.ReportMetric(float64(len(h.intervals))*historyStep.Minutes(), "minutes")
	}
}
