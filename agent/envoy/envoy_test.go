package envoy

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"supercluster/test/testutil/bubble"
)

// TestProxyRun in test/cli covers this package with a real Envoy.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The connection that asks for the stats must not count, or a drain would never end.
func TestParseActivity(t *testing.T) {
	got := parseActivity(`http.admin.downstream_cx_active: 1
http.admin.downstream_rq_active: 1
http.admin.downstream_rq_total: 90
http.inbound.downstream_cx_active: 4
http.inbound.downstream_cx_total: 7
http.inbound.downstream_rq_active: 2
http.inbound.downstream_rq_total: 30
listener.127.0.0.1_21000.downstream_cx_active: 4
listener.127.0.0.1_21000.downstream_cx_total: 7
listener.127.0.0.1_21000.worker_0.downstream_cx_active: 4
listener.127.0.0.1_21000.worker_0.downstream_cx_total: 7
listener.[__1]_5432.downstream_cx_active: 3
listener.[__1]_5432.downstream_cx_total: 3
listener.admin.downstream_cx_active: 1
listener.admin.main_thread.downstream_cx_active: 1
truncated`)
	if want := (activity{requests: 2, connections: 3, started: 40}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// stalledAdmin ignores its first requests.
type stalledAdmin struct{ calls atomic.Int32 }

func (s *stalledAdmin) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.calls.Add(1) > hungAfter {
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestWatch_ReportsAHangAndItsEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var got []bool
		c, a := &Config{Hung: func(hung bool) { got = append(got, hung) }, Remark: t.Logf}, newAdmin("")
		a.client.Transport = &stalledAdmin{}
		ctx, cancel := context.WithTimeout(t.Context(), 10*hungAfter*watchInterval)
		defer cancel()
		if c.watch(ctx, a); !slices.Equal(got, []bool{true, false}) {
			t.Errorf("got %v", got)
		}
	})
}

func TestAbandoned_OnlyIfTheSidecarStopsLast(t *testing.T) {
	left := make(chan struct{})
	close(left)
	for _, last := range []bool{false, true} {
		if got := (&Config{Sidecar: true, Leave: left, StopsLast: last}).abandoned(); got != last {
			t.Errorf("StopsLast is %v: got %v", last, got)
		}
	}
}

func TestArguments_ALogLevelAppliesToAllComponents(t *testing.T) {
	for _, flag := range []string{"-l", "--log-level"} {
		if got := (&Config{Transparent: true, Arguments: []string{flag, "debug"}}).arguments(); hasOption(got, "--component-log-level") {
			t.Errorf("got %q", got)
		}
	}
}
