//go:build full

package node

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"supercluster/test/testutil/wait"
)

func TestFailover_SharesAndResidency(t *testing.T) {
	t.Parallel()
	all := startWeb(t, rate.Inf)
	dc1, domain := all[0], "."+all[0].Config.DNS.Domain+"."
	callers := map[string]regionCaller{
		"Envoy": dc1.viaEnvoy("sidecar"), "gRPC": dc1.viaGRPC(), "DNS": dc1.viaDNS("web.service" + domain),
		"library": dc1.viaLibrary(dc1.Config.Listen.GRPC),
	}
	dc1.do("service register web --id four --address 127.0.0.1 --port 9 --weight 400")
	dc1.do("service maintenance web four --enable")
	awaitShares(t, callers, map[string]float64{"dc1": 100})
	dc1.apply(webPolicy, "spill_below: 80")
	awaitShares(t, callers, map[string]float64{"dc1": 25, "dc2": 75})
	dc1.shows("lookup web --explain", "20% of its instance weight is healthy")

	dc1.apply("{kind: resilience, name: web, target: {kind: service, name: web}, balance: {policy: least_request, zone_aware: true}}")
	dc1.apply(webPolicy, "rules: [{from: [dc1], weights: {dc1: 70, dc3: 30}}]")
	awaitShares(t, callers, map[string]float64{"dc1": 70, "dc3": 30})

	// These clients of dc1 use the servers of dc3.
	dc3 := all[2]
	callers["Envoy at dc3"] = dc3.viaEnvoy("visitor", "region: dc3", "region: dc1")
	callers["library at dc3"] = dc3.viaLibrary(fmt.Sprint("dc1=127.0.0.1:", dc1.port()), "dc3="+dc3.Config.Listen.GRPC)
	callers["global"] = dc1.viaDNS("web.service.global" + domain)
	dc1.request("/v1/query", `{"Name": "far", "Service": {"Service": "web"}}`)
	named := map[string]regionCaller{
		"a name with a region": dc1.viaDNS("web.service.dc3" + domain),
		"a prepared query": func() string {
			return strings.Repeat("dc3", min(1, strings.Count(dc1.request("/v1/query/far/execute?dc=dc3", ""), "127.0.0.3")))
		},
		"a lookup over HTTP": dc1.viaHTTPLookup("/api/v1/lookup/web?region=dc3"),
	}
	awaitShares(t, named, map[string]float64{"dc3": 100})
	dc1.apply(tenantPolicy, "rules: [{from: [dc1, dc2], to: [dc1, dc2]}]")
	awaitShares(t, callers, map[string]float64{"dc1": 100})
	awaitShares(t, named, map[string]float64{"": 100})
	awaitShares(t, map[string]regionCaller{"DNS of dc3": dc3.viaDNS("web.service" + domain)}, map[string]float64{"dc3": 100})
	dc1.do("service deregister web one")
	awaitShares(t, callers, map[string]float64{"": 100})
	dc1.do("delete failover web")
	awaitShares(t, callers, map[string]float64{"dc2": 100})
	rejectsBadPolicies(dc1)

	// Retries leave a failing instance that owns most of the ring.
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer failing.Close()
	dc1.apply("{kind: resilience, name: web, target: {kind: service, name: web}, balance: {policy: ring_hash, hash: {header: x-user}}, retry: {on: [unavailable]}}")
	dc1.apply(webPolicy, "rules: [{from: [dc1], weights: {dc1: 90, dc2: 10}}]")
	dc1.do("service register web --id one --address 127.0.0.1 --port %d", failing.Listener.Addr().(*net.TCPAddr).Port)
	awaitShares(t, map[string]regionCaller{"Envoy": dc1.viaEnvoy("hashing")}, map[string]float64{"dc2": 100})
}

// TestFailover_Capacity sends 150% of a region's capacity. Neither Envoy nor gRPC exceeds 80% of it alone.
func TestFailover_Capacity(t *testing.T) {
	t.Parallel()
	dc1 := startWeb(t, 100)[0]
	var calls, failed atomic.Int64
	var load sync.WaitGroup
	ctx := within(t, 5*time.Minute)
	paces := []*rate.Limiter{rate.NewLimiter(75, 10), rate.NewLimiter(75, 10)}
	for n, call := range []regionCaller{dc1.viaEnvoy("sidecar"), dc1.viaGRPC()} {
		awaitText(t, "dc1", call)
		load.Go(func() {
			for t.Context().Err() == nil && paces[n].Wait(ctx) == nil {
				load.Go(func() {
					if calls.Add(1); call() == "" {
						failed.Add(1)
					}
				})
			}
		})
	}
	t.Cleanup(load.Wait)
	errorsOf := func(n int64) float64 {
		from, before := calls.Load(), failed.Load()
		wait.For(t, time.Minute, "the calls", func() bool { return calls.Load() >= from+n })
		return 100 * float64(failed.Load()-before) / float64(calls.Load()-from)
	}
	wait.For(t, time.Minute, "an overload", func() bool { return failed.Load() > 0 })
	without, began := errorsOf(300), time.Now()
	dc1.apply(webPolicy, "capacity: 100")
	dc1.shows("lookup web --explain", "of its capacity of 100")
	spilled, with := time.Since(began), 100.0
	updates := func() string {
		return strings.Join(regexp.MustCompile(`(?m)^supercluster_xds_responses_total.*`).FindAllString(dc1.request("/metrics", ""), -1), "\n")
	}
	if !wait.Until(time.Minute, time.Millisecond, func() bool {
		sent, at := updates(), dc1.Running().Region.Status().Applied
		with = errorsOf(900)
		return with < 1 && sent != "" && sent == updates() && at == dc1.Running().Region.Status().Applied
	}) {
		t.Fatalf("%.1f%% of the calls fail, or steady load causes xDS updates or writes:\n%s", with, dc1.do("lookup web --explain"))
	}
	t.Logf("errors: %.1f%% without the policy, and %.1f%% with it; it spilled after %s, and had been steady for 6 s after %s", without, with, spilled, time.Since(began))

	dc1.viaEnvoy("old", "sc.load:", "unused:")
	dc1.shows("proxy status old", "sends no load")
	if status := dc1.do("proxy status sidecar"); strings.Contains(status, "sends no load") {
		t.Error(status)
	}
	paces[0].SetLimit(5)
	paces[1].SetLimit(5)
	dc1.shows("lookup web --explain", "it is the nearest region")
}
