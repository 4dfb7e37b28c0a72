package stats

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"supercluster/xds/resources"
)

func TestReport_HasDeltasAndOutlivesRelease(t *testing.T) {
	r := New(resources.StatsRoutes)
	expect := func(want float64) {
		t.Helper()
		got := map[resources.Figure]float64{}
		for _, f := range r.Report(time.Now()) {
			if of, route, figure, ok := resources.ParseFigure(f.GetName()); ok && route && of == "shop" {
				m := f.GetMetric()[0]
				got[figure] = m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
		if got[resources.Answers5xx] != want || got[resources.AnswerTime] != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	a, b := r.Route("a", "shop"), r.Route("b", "shop")
	a.Observe(503, time.Hour)
	b.Observe(500, 0)
	a.Release()
	expect(2)
	b.Observe(502, time.Second)
	b.Observe(0, time.Second)
	b.Release()
	expect(1)
	if len(r.all) != 0 {
		t.Error("released counters are kept")
	}
}

func TestCollect_FollowsTheLevel(t *testing.T) {
	for level, want := range map[resources.StatsLevel]int{resources.StatsRoutes: 14, resources.StatsServices: 12, resources.StatsListeners: 4} {
		r, metrics := New(level), prometheus.NewPedanticRegistry()
		metrics.MustRegister(r)
		route, service, listener := r.Route("a", "shop"), r.Service("web"), r.Listener("http")
		allocations := testing.AllocsPerRun(10, func() {
			route.Observe(200, time.Second)
			service.Observe(200, time.Second)
			service.AddActive(1)
			listener.Observe(200, time.Second)
		})
		if all, err := metrics.Gather(); err != nil || len(all) != want || allocations > 0 {
			t.Errorf("level %d: %d metrics, want %d; %v allocations; %v", level, len(all), want, allocations, err)
		}
	}
}
