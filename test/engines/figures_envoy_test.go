package engines

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
	"supercluster/xds/figures"
)

// Requests through a real Envoy appear with their service, route, status and time, and go with the Envoy.
func testEnvoy_Figures(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	b := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(20 * time.Millisecond)
		if r.URL.Path == "/broken" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(b.Close)
	var port int
	if _, err := fmt.Sscanf(b.URL, "http://127.0.0.1:%d", &port); err != nil {
		t.Fatal(err)
	}
	r.Register(t, "web", port)
	r.Route(t, "shop", "a.route.example", "/", "web")
	for range 2 {
		r.Register(t, "dead", freePort(t))
	}
	r.Route(t, "dead", "dead.example", "/", "dead")
	s := start(t, r)
	o := envoyOptions(t, s.address)
	o.StatsInterval = 6 * time.Second
	e := runEnvoyWith(t, o)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("a.route.example", "/"); return code == 200 })
	busy, broken := e.press("a.route.example", 3), e.pressPath("a.route.example", "/broken", 1)
	for _, by := range []pb.TrafficBy{pb.TrafficBy_TRAFFIC_BY_SERVICE, pb.TrafficBy_TRAFFIC_BY_ROUTE, pb.TrafficBy_TRAFFIC_BY_PROXY} {
		name := map[pb.TrafficBy]string{1: "web", 2: "shop", 3: "edge-1"}[by]
		wait.For(t, patience, "figures of "+name, func() bool {
			all := figures.Merge(s.Traffic(by))
			at := slices.IndexFunc(all, func(x *pb.Traffic) bool { return x.GetName() == name })
			if at < 0 {
				return false
			}
			row := all[at]
			return row.GetErrorPercent() > 15 && row.GetErrorPercent() < 35 && row.GetP50().AsDuration() > 10*time.Millisecond
		})
	}
	busy.Stop()
	broken.Stop()
	wait.For(t, patience, "failures without an answer, and who is left out for them", func() bool {
		e.get("dead.example", "/")
		return slices.ContainsFunc(figures.Merge(s.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE)), func(x *pb.Traffic) bool {
			return x.GetName() == "dead" && x.GetErrorPercent() == 100 && x.GetHealthyBackends() == 2 && x.GetEjectedBackends() == 1
		})
	})
	// Only the sample of a rollout shows the period of a report.
	r.Resource(t, `resilience {name: "web" target {kind: SERVICE name: "web"} timeouts {total {seconds: 3}} rollout {}}`)
	s.awaitPublished(t)
	sample, err := s.Sample(r.View().RunningRollouts()[0].Key())
	if err != nil || len(sample.GetReports()) != 1 {
		t.Fatalf("the sample is %v (%v), want one report", sample, err)
	}
	measured := sample.GetReports()[0].GetPeriod().AsDuration()
	declared := s.TrafficHistory(&pb.GetTrafficHistoryRequest{}).GetReportInterval().AsDuration()
	if onEnvoy(t) && (declared != o.StatsInterval || measured < o.StatsInterval-100*time.Millisecond) {
		t.Errorf("Envoy declares an interval of %s and reports after %s, want %s", declared, measured, o.StatsInterval)
	}
	e.stop()
	wait.For(t, patience, "an Envoy that left is gone", func() bool { return len(s.Traffic(pb.TrafficBy_TRAFFIC_BY_PROXY)) == 0 })
}
