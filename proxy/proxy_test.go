package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/listener"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

const patience = 20 * time.Second

func TestMain(m *testing.M) {
	_ = os.Unsetenv("NOTIFY_SOCKET")
	goleak.VerifyTestMain(m)
}

func freeAddress() string {
	return fmt.Sprint("127.0.0.1:", must.Value(procs.FreePorts(1))[0])
}

// redirects is an xDS server with listeners that redirect every request. Without any, it never responds.
type redirects struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	addresses []string
}

func (s *redirects) DeltaAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	res := &discoveryv3.DeltaDiscoveryResponse{TypeUrl: resources.Listener.URL()}
	for _, a := range s.addresses {
		l := &pb.BuiltinListener{Settings: &pb.GatewayListener{Address: "127.0.0.1", Port: uint32(netip.MustParseAddrPort(a).Port()), RedirectHttps: true}}
		m := &listenerv3.Listener{Name: a, ApiListener: &listenerv3.ApiListener{ApiListener: must.Value(anypb.New(l))}}
		res.Resources = append(res.Resources, &discoveryv3.Resource{Name: a, Resource: must.Value(anypb.New(m))})
	}
	if len(s.addresses) > 0 {
		_ = stream.Send(&discoveryv3.DeltaDiscoveryResponse{TypeUrl: resources.Cluster.URL()})
		_ = stream.Send(res)
	}
	<-stream.Context().Done()
	return nil
}

type process struct {
	stop         func()
	ready, ended atomic.Bool
	err          error
}

func start(t *testing.T, c Config, addresses ...string) *process {
	server, l := grpc.NewServer(), must.Value(net.Listen("tcp", "127.0.0.1:0"))
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, &redirects{addresses: addresses})
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	ctx, stop := context.WithCancel(t.Context())
	p := &process{stop: stop}
	c.Bootstrap.ID, c.Bootstrap.Servers, c.DrainTimeout = "edge", []string{l.Addr().String()}, time.Hour
	if c.Bootstrap.Listen == "" {
		c.Bootstrap.Gateway = "edge"
	}
	c.Ready = func([]listener.Address, string) { p.ready.Store(true) }
	go func() {
		p.err = Run(ctx, c)
		p.ended.Store(true)
	}()
	t.Cleanup(func() { wait.For(t, patience, "the end of Run", p.ended.Load) })
	return p
}

func (p *process) wantEnd(t *testing.T, want error) {
	t.Helper()
	if wait.For(t, patience, "the end of Run", p.ended.Load); !errors.Is(p.err, want) {
		t.Fatalf("Run returned %v, want %v", p.err, want)
	}
}

// status returns 0 if the request fails. Each call has its own connection.
func status(url string) int {
	transport := &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: patience}
	res, err := transport.RoundTrip(must.Value(http.NewRequest(http.MethodGet, "http://"+url, nil)))
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

func TestRun_TakeoverLosesNoRequest(t *testing.T) {
	at, c := freeAddress(), Config{Admin: freeAddress()}
	current := start(t, c, at)
	wait.For(t, patience, "readiness", current.ready.Load)
	bystander := start(t, Config{}, freeAddress())
	var clients sync.WaitGroup
	var finished atomic.Bool
	defer clients.Wait()
	defer finished.Store(true)
	for url, want := range map[string]int{at: 301, at + "/a": 301, c.Admin + "/ready": 200} {
		clients.Go(func() {
			for !finished.Load() {
				if got := status(url); got != want {
					t.Errorf("%s: got status %d, want %d", url, got, want)
					return
				}
			}
		})
	}
	busy := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer busy.Close()
	start(t, c, at, busy.Addr().String()).wantEnd(t, syscall.EADDRINUSE)
	for range 10 {
		next := start(t, c, at)
		current.wantEnd(t, nil)
		current = next
	}
	if bystander.ended.Load() || current.ended.Load() {
		t.Error("a proxy ended without being replaced")
	}
}

func TestTakeover_RequiresCertificates(t *testing.T) {
	at := freeAddress()
	wait.For(t, patience, "readiness", start(t, Config{}, at).ready.Load)
	next := newListeners(false, listener.Config{ID: "edge"})
	defer next.Sockets().Close()
	defer must.Value(next.Sockets().Listen(at)).Close()
	if err := next.check([]string{"web"}, false); err == nil || !strings.Contains(err.Error(), "web has no usable certificate") {
		t.Errorf("got %v", err)
	}
}

func TestRun_PortInUse(t *testing.T) {
	busy := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer busy.Close()
	var c Config
	c.Bootstrap.Listen = busy.Addr().String()
	single, gateway := start(t, c, c.Bootstrap.Listen), start(t, Config{}, c.Bootstrap.Listen, freeAddress())
	if single.wantEnd(t, syscall.EADDRINUSE); single.ready.Load() {
		t.Error("the proxy was ready without its port")
	}
	wait.For(t, patience, "the gateway", gateway.ready.Load)
}

func TestAdmin_BeforeConfiguration(t *testing.T) {
	at := freeAddress()
	start(t, Config{Admin: at})
	wait.For(t, patience, "the admin interface", func() bool { return status(at+"/healthz") == http.StatusOK })
	for path, want := range map[string]int{
		"/ready": 503, "/readyz": 503, "/metrics": 200, "/stats/prometheus": 200,
		"/debug/pprof/heap": 200, "/debug/pprof/cmdline": 404, "/debug/pprof/profile?seconds=999": 400,
	} {
		if got := status(at + path); got != want {
			t.Errorf("%s: got status %d, want %d", path, got, want)
		}
	}
	remote := httptest.NewRecorder()
	if localProfile(http.NotFound)(remote, httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil)); remote.Code != http.StatusForbidden {
		t.Errorf("a remote client got status %d for a profile", remote.Code)
	}
}

func TestRun_MinDrainAndForce(t *testing.T) {
	at, admin, force := freeAddress(), freeAddress(), make(chan struct{})
	p := start(t, Config{Admin: admin, MinDrain: time.Hour, Force: force}, at)
	wait.For(t, patience, "readiness", p.ready.Load)
	p.stop()
	wait.For(t, patience, "the drain", func() bool { return status(admin+"/ready") == http.StatusServiceUnavailable })
	if got := status(at); got != http.StatusMovedPermanently {
		t.Errorf("got status %d during the drain", got)
	}
	close(force)
	p.wantEnd(t, nil)
}

func TestAdmin_NotReadyWithoutListeners(t *testing.T) {
	admin := freeAddress()
	wait.For(t, patience, "the configuration", start(t, Config{Admin: admin}, busyAddress(t)).ready.Load)
	if got := status(admin + "/ready"); got != http.StatusServiceUnavailable {
		t.Errorf("got status %d", got)
	}
}

func busyAddress(t *testing.T) string {
	l := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}
