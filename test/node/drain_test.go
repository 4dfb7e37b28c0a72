//go:build full

package node

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// keepCalling sends 100 calls per second with each caller. stop returns the numbers of all calls and of failed ones.
func keepCalling(t *testing.T, callers ...regionCaller) (stop func() (int64, int64)) {
	var calls, failed atomic.Int64
	var stopped atomic.Bool
	var load sync.WaitGroup
	for _, call := range callers {
		awaitText(t, "dc", call)
		load.Go(func() {
			for pace := rate.NewLimiter(100, 10); !stopped.Load() && pace.Wait(t.Context()) == nil; {
				if calls.Add(1); call() == "" {
					failed.Add(1)
				}
			}
		})
	}
	t.Cleanup(load.Wait)
	return func() (int64, int64) {
		stopped.Store(true)
		load.Wait()
		return calls.Load(), failed.Load()
	}
}

func TestDrain_FailsNoRequest(t *testing.T) {
	t.Parallel()
	all := startWeb(t, rate.Inf)
	dc1, dc2, dc3, domain := all[0], all[1], all[2], "."+all[0].Config.DNS.Domain+"."
	const resilience = "{kind: resilience, name: web, target: {kind: service, name: web}, retry: {attempts: 0}, %s}"
	dc1.apply(resilience, "proxy_check: {type: tcp, interval: 5s}, balance: {policy: least_request}")
	callers := map[string]regionCaller{
		"Envoy": dc1.viaEnvoy("sidecar"), "gRPC": dc1.viaGRPC(), "DNS": dc1.viaDNS("web.service" + domain),
		"library": dc1.viaLibrary(dc1.Config.Listen.GRPC),
	}
	stop := keepCalling(t, callers["Envoy"], callers["gRPC"])
	dc3.do("region drain dc1 --over 10h --detach")
	awaitShares(t, callers, map[string]float64{"dc1": 90, "dc2": 10})
	dc2.do("region drain dc1 --over 2s")
	awaitShares(t, callers, map[string]float64{"dc2": 100})
	dc1.request("/v1/query", `{"Name": "near", "Service": {"Service": "web", "Failover": {"NearestN": 1}}}`)
	awaitText(t, "127.0.0.2", func() string { return dc1.request("/v1/query/near/execute", "") })
	if global, named := dc1.viaDNS("web.service.global"+domain)(), dc1.viaDNS("web.service.dc1"+domain)(); global != "dc2dc3" || named != "dc1" {
		t.Errorf("global has %s, and the name with the drained region %s", global, named)
	}
	awaitText(t, `"from":"dc1","to":"dc2"`, func() string { return strings.Join(strings.Fields(dc3.request("/api/v1/region-traffic", "")), "") })

	dc2.do("service maintenance web one --enable")
	dc3.do("service maintenance web one --enable")
	awaitShares(t, callers, map[string]float64{"dc1": 100})
	dc1.shows("lookup web --explain", "100% drained, but keeps traffic")
	dc3.do("service maintenance web one --disable")
	awaitShares(t, callers, map[string]float64{"dc3": 100})
	for _, line := range []string{"undrain dc1 --over 2s", "drain dc1", "undrain dc1"} {
		dc1.do("region %s", line)
	}
	awaitShares(t, callers, map[string]float64{"dc1": 100})
	if calls, failed := stop(); failed > 0 {
		t.Errorf("%d of %d calls failed", failed, calls)
	}
}

func TestDrain_ErrorsAndCapacity(t *testing.T) {
	t.Parallel()
	all := startWeb(t, rate.Inf)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.apply(webPolicy, "capacity: 1000")
	keepCalling(t, dc1.viaEnvoy("sidecar", "flush_interval: 5s", "flush_interval: 1s"))
	dc3.shows("region drain dc1 --dry-run", "yes: ")
	dc1.apply(webPolicy, "capacity: 2")
	dc3.shows("region drain dc1 --dry-run", "no: ")
	dc3.do("region drain dc1")
	dc1.shows("lookup web --explain", "the other regions are full")
	dc3.do("region undrain dc1")
	dc1.do("delete failover web")

	// Half of the responses are errors, so that Envoy does not eject the instance.
	var served atomic.Int64
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader([]int{http.StatusOK, http.StatusInternalServerError}[served.Add(1)%2])
	}))
	defer broken.Close()
	port := broken.Listener.Addr().(*net.TCPAddr).Port
	dc2.do("service register web --id one --address 127.0.0.1 --port %d", port)
	dc1.shows("lookup web", fmt.Sprint(":", port))
	stopped := func(line, state string) *pb.DrainedService {
		t.Helper()
		out, remarks, code := dc3.try("", line+" -o json")
		r := &pb.DrainReport{}
		if protojson.Unmarshal([]byte(out), r) != nil || code == 0 || r.GetDrain().GetState() != state || r.GetDrain().GetPausedBy() != "dc1" || !r.GetServices()[0].GetErrorsRose() {
			t.Fatalf("%s: exit code %d: %s%s", line, code, out, remarks)
		}
		return r.GetServices()[0]
	}
	if row := stopped("region drain dc1 --over 3m", "paused"); row.GetAfter() != 1 || row.GetResponsesBefore().GetErrors() > 0 {
		t.Error(row)
	}
	dc2.do("region undrain dc1")
	row := stopped("region drain dc1 --for 2m", "aborted")
	if during := row.GetResponsesDuring(); row.GetBefore() != 1 || row.GetAfter() != 0 || row.GetResponsesBefore().GetP99() == nil ||
		during.GetP99() == nil || during.GetErrors() < during.GetResponses()/10 {
		t.Error(row)
	}
	wait.For(t, time.Minute, "the end of the rehearsal", func() bool { return !strings.Contains(dc1.do("lookup web"), "drained") })
}

// Neither kind of failure gives the proxy a 5xx response.
func TestDrain_GoesBackForGRPCAndTCP(t *testing.T) {
	for protocol, listener := range map[string]string{"grpc": "protocol: http", "tcp": "protocol: tcp, forward: [{service: web}]"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			all := startWeb(t, rate.Inf)
			dc1, port, broken := all[0], all[0].port(), all[0].port()
			dc1.apply("{kind: service, name: web, protocol: %s}", protocol)
			dc1.apply("{kind: gateway, name: edge, listeners: [{name: in, address: 127.0.0.1, port: %d, %s}]}", port, listener)
			if protocol == "grpc" {
				dc1.do("route put web --host web.example --service web")
				broken = failingGRPC(t)
			}
			all[1].do("service register web --id one --address 127.0.0.1 --port %d", broken)
			dc1.shows("lookup web", fmt.Sprint(":", broken))
			procs.RunEnvoy(t, envoyBinary(), dc1.do("proxy bootstrap edge-1 --gateway edge"))
			keepCalling(t, func() string {
				conn, err := grpc.NewClient(fmt.Sprint("passthrough:///127.0.0.1:", port),
					grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority("web.example"))
				if err != nil {
					return ""
				}
				defer func() { _ = conn.Close() }()
				var header metadata.MD
				_, _ = healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}, grpc.Header(&header))
				return strings.Join(header.Get("region"), "")
			})
			if out, remarks, code := dc1.try("", "region drain dc1 --over 40s"); code == 0 || !strings.Contains(remarks, "now at 0%") {
				t.Errorf("exit code %d: %s%s", code, out, remarks)
			}
		})
	}
}

// failingGRPC returns the port of a server that fails every call.
func failingGRPC(t *testing.T) int {
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return status.Error(codes.Internal, "broken") }))
	return testgrpc.Serve(t, s).Port
}
