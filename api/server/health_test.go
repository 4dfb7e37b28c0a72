//go:build integration

package server

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/region"
)

// An election leaves every node ready. A region without a leader for longer takes no writes, and says so to those who ask for
// that; what needs no leader goes on.
func TestHealth_WithoutALeader(t *testing.T) {
	h := newHarness(t)
	check := func(service string) string {
		t.Helper()
		resp, err := grpc_health_v1.NewHealthClient(h.conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: service})
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetStatus().String()
	}
	for _, tt := range []struct {
		without time.Duration
		ready   int
		config  string
	}{
		{0, 200, "SERVING"},
		{region.OutageAfter - time.Millisecond, 200, "SERVING"},
		{region.OutageAfter, 503, "NOT_SERVING"},
	} {
		h.region.leaderless.Store(int64(tt.without))
		a := h.do(t, "GET", "/readyz", "")
		if a.status != tt.ready || a.status == 503 && !strings.Contains(a.text, "no leader for 5s") {
			t.Errorf("%v without a leader: /readyz: %d %s", tt.without, a.status, a.text)
		}
		if a := h.do(t, "GET", "/readyz?local", ""); a.status != 200 {
			t.Errorf("%v without a leader: /readyz?local: %d %s", tt.without, a.status, a.text)
		}
		if got := check("supercluster.v1.ConfigService"); got != tt.config {
			t.Errorf("%v without a leader: the config service is %s", tt.without, got)
		}
		for _, service := range []string{"", "supercluster.v1.RegistryService"} {
			if got := check(service); got != "SERVING" {
				t.Errorf("%v without a leader: %q is %s", tt.without, service, got)
			}
		}
	}
}
