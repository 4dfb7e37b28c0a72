package engines

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"supercluster/test/testutil/wait"
)

// Edges of one namespace count what their own level says, and route and retry alike.
func TestEnvoy_StatsLevels(t *testing.T) {
	envoyBinary(t)
	r, backend := newRegistry(t), listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, backend, saying("hello"))
	r.Register(t, "web", portOf(backend))
	r.Register(t, "web", freePort(t)) // refuses connections
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	for _, tt := range []struct {
		level            string
		routes, services bool
	}{{"routes", true, true}, {"services", false, true}, {"listeners", false, false}} {
		o := envoyOptions(t, s.address)
		o.ID, o.Stats, o.Admin = tt.level, tt.level, fmt.Sprint("127.0.0.1:", freePort(t))
		e := runEnvoyWith(t, o)
		wait.For(t, patience, "the first response", func() bool { code, _ := e.get("shop.example", "/"); return code == http.StatusOK })
		for range 4 {
			if code, body := e.get("shop.example", "/"); body != "hello" {
				t.Errorf("%s: %d %q", tt.level, code, body)
			}
		}
		admin := &envoy{t: t, listen: o.Admin, client: e.client}
		_, stats := admin.get("admin", "/stats")
		_, config := admin.get("admin", "/config_dump")
		for _, want := range []struct {
			in, text string
			present  bool
		}{
			{stats, "http.edge.downstream_rq_2xx", true},
			{stats, "cluster.web.upstream_rq_2xx", tt.services},
			{stats, ".route.shop.upstream_rq_2xx", tt.routes},
			{config, `"stat_prefix": "shop"`, tt.routes},
			{config, `"dynamic_stats": false`, !tt.services},
		} {
			if strings.Contains(want.in, want.text) != want.present {
				t.Errorf("%s: %s must be present: %t", tt.level, want.text, want.present)
			}
		}
	}
	requireNoNacks(t, s)
}
