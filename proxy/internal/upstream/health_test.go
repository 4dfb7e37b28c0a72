package upstream

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func TestEjection_Criteria(t *testing.T) {
	const inRow, ratio = `"breaker": {"failures": 3}`, `"breaker": {"ratio": 50, "min_requests": 4}`
	// Events: a failed connection, the statuses 200 and 500, a sidecar's failure, and a second that passes.
	for _, c := range []struct {
		resilience, events string
		sidecars, ejected  bool
	}{
		{"", "fffff", false, true},
		{"", "ffff5ffff", false, false},
		{"", "555555", false, false},
		{"", "555555", true, false},
		{"", "sssss", true, true},
		{"", "fffff..", false, false},
		{"", "fffff..fffff...", false, true},
		{"", "fffff..fffff....", false, false},
		{"", "fffff....fffff..", false, false},
		{inRow, "5f5.........", false, true},
		{inRow, "5f5..........555..........", false, false},
		{inRow, "55255", false, false},
		{ratio, "252f.", false, true},
		{ratio, "25252.", false, false},
		{ratio, "555.555.", false, false},
	} {
		bubble.Test(t, func(t *testing.T) {
			f := start(t)
			put := func() *Cluster { return f.put(ir.Cluster{Sidecars: c.sidecars}, c.resilience, undialed(1000, 2)) }
			e := put().endpoints[0]
			for _, event := range c.events {
				switch event {
				case 'f':
					e.Failed(StatusError(0))
				case 's':
					e.Responded(503, true)
				case '.':
					pass(time.Second)
				default:
					e.Responded(int(event-'0')*100, false)
				}
			}
			equal(t, fmt.Sprint(c), !put().endpoints[0].Usable(), c.ejected)
			pass(time.Minute)
			equal(t, "usable and without a timer in the end", e.Usable() && !e.cluster.sweeping.Load(), true)
		})
	}
}

func TestEjection_AtMostHalf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := start(t)
		for n := 1; n < 6; n++ {
			c := f.put(ir.Cluster{}, "", undialed(1000*n, n))
			for _, e := range c.endpoints {
				times(5, func() { e.Failed(StatusError(0)) })
			}
			healthy, _ := census(c.endpoints)
			equal(t, "ejected", n-int(healthy), n/2)
		}
	})
}

func TestGradualBreaker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t).put(ir.Cluster{}, `"breaker": {"probe": "PROBE_GRADUAL"}`, undialed(1000, 1))
		expect := func(n, status int, want float64) {
			t.Helper()
			times(n, func() { c.Pick(nil).Responded(status, false) })
			got := 0.0
			for range 10_000 {
				if errors.Is(c.Begin(), ErrShed) {
					got += 0.0001
				}
			}
			equal(t, fmt.Sprint("shed ", got, ", near ", want), math.Abs(got-want) < 0.03, true)
		}
		expect(10, 500, 0)
		expect(290, 500, 0.95)
		pass(5 * time.Second)
		expect(100, 404, 0.5)
		pass(5 * time.Second)
		expect(100, 200, 0)
	})
}

func TestCheck_Protocols(t *testing.T) {
	web := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusOK)
		_, _ = fmt.Fprintln(w, r.Proto, r.Method, r.Host, r.RequestURI, r.Header.Get("A"))
	})
	l, server, status := listen(t), grpc.NewServer(), health.NewServer()
	status.SetServingStatus("down", healthpb.HealthCheckResponse_NOT_SERVING)
	healthpb.RegisterHealthServer(server, status)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	tcp, silent := serve(listen(t), echo), at(listen(t))
	mesh := []plan.Endpoint{{Addr: silent[0].Addr, Mutual: true}}
	meshWithPort := []plan.Endpoint{{Addr: silent[0].Addr, Mutual: true, CheckPort: web[0].Addr.Port()}}
	for _, c := range []struct {
		check  string
		at     []plan.Endpoint
		passes bool
	}{
		{`HTTP", "method": "PUT", "path": "/a?b", "headers": {"a": "5%"}, "expect_body": "2.0 PUT web /a?b 5%"`, web, true},
		{`HTTP", "port": "admin", "host": "h", "expect_body": "1.1 GET h /"`, meshWithPort, true},
		{`HTTP", "port": "admin", "expect_body": "other"`, meshWithPort, false},
		{`HTTP", "port": "admin"`, mesh, true},
		{`HTTP", "expect_status": ["204"]`, web, false},
		{`HTTP", "timeout": "0.02s"`, silent, false},
		{`GRPC"`, at(l), true},
		{`GRPC", "path": "down"`, at(l), false},
		{`GRPC", "path": "unknown"`, at(l), false},
		{`TCP"`, silent, true},
		{`TCP", "send": "ping", "expect_body": "in"`, tcp, true},
		{`TCP", "send": "ping", "expect_body": "pong", "timeout": "0.02s"`, tcp, false},
	} {
		f := start(t)
		cluster := f.put(ir.Cluster{Protocol: pb.Protocol_PROTOCOL_GRPC}, `"proxy_check": {"interval": "30s", "type": "CHECK_TYPE_`+c.check+"}", c.at)
		wait.For(t, patience, c.check, func() bool { return f.Warm("web") })
		equal(t, c.check, cluster.Pick(nil) != nil, c.passes)
	}
}

func TestCheck_ThresholdsAndSessions(t *testing.T) {
	const check = `"proxy_check": {"type": "CHECK_TYPE_HTTP", "interval": "0.001s", "timeout": "30s", "close_connections": true}`
	asked, answers := make(chan bool, 1), make(chan int)
	web := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		asked <- true
		select {
		case status := <-answers:
			w.WriteHeader(status)
		case <-r.Context().Done():
		}
	})
	f := start(t)
	e := f.put(ir.Cluster{}, check, web).endpoints[0]
	<-asked
	equal(t, "warm or usable before the first result", f.Warm("web") || e.Usable(), false)
	session := must(e.Dial(t.Context(), nil))
	var evicted atomic.Bool
	session.Evicted(func() { evicted.Store(true) })
	for n, status := range "25525552522" {
		answers <- int(status-'0') * 100
		<-asked
		f.put(ir.Cluster{}, check, web)
		equal(t, fmt.Sprint("usable after result ", n), e.Usable(), n < 6 || n == 10)
		equal(t, "evicted early", n < 6 && evicted.Load(), false)
	}
	wait.For(t, patience, "the eviction", evicted.Load)
	equal(t, "session closed", errors.Is(ping(session), net.ErrClosed), true)
}
