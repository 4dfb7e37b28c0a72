//go:build integration

package xds

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// wiretap records the resources that servers send, and can lose their endpoints.
type wiretap struct {
	mu            sync.Mutex
	sent          []string
	loseEndpoints atomic.Bool
	lost          atomic.Int64
}

type tappedStream struct {
	grpc.ServerStream
	tap *wiretap
}

func (s tappedStream) SendMsg(m any) error {
	var decoded discoveryv3.DeltaDiscoveryResponse
	if r, ok := m.(*response); ok {
		if err := proto.Unmarshal(r.data.Materialize(), &decoded); err != nil {
			return err
		}
	}
	t, _ := resources.TypeOf(decoded.GetTypeUrl())
	if t == eds && s.tap.loseEndpoints.Load() {
		s.tap.lost.Add(1)
		return nil
	}
	s.tap.mu.Lock()
	for _, r := range decoded.GetResources() {
		s.tap.sent = append(s.tap.sent, t.String()+" "+r.GetName())
	}
	s.tap.mu.Unlock()
	return s.ServerStream.SendMsg(m)
}

func (w *wiretap) take() (sent []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	sent, w.sent = w.sent, nil
	return sent
}

func (w *wiretap) option() grpc.ServerOption {
	return grpc.StreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return handle(srv, tappedStream{s, w})
	})
}

// awaitQuiet waits until a sidecar that connected after a time has subscribed to every type and acknowledged everything.
func (s *running) awaitQuiet(t *testing.T, after time.Time) {
	t.Helper()
	s.awaitPublished(t)
	wait.For(t, patience, "the sidecar has everything", func() bool {
		return slices.ContainsFunc(s.snapshot(), func(st *stream) bool {
			session := st.session.Load()
			return st.connected.After(after) && len(session.types(time.Now())) == int(resources.Secret)+1 && !session.anyDue() && session.oldest().IsZero()
		})
	})
}

func TestEnvoy_Reconnects(t *testing.T) { testReconnects(t) }

// The sidecar calls its own instance, so each request uses its certificate on both sides.
func testReconnects(t *testing.T) {
	testxds.EnvoyBinary(t)
	r, ca, tap, app := newRegistry(t), testxds.NewCA(t, testxds.TrustDomain, "dc1"), &wiretap{}, testxds.MeshApp(t)
	r.Register(t, "web", app, withSidecarPort(procs.FreePort(t)))
	cfg := testConfig(t, r)
	cfg.Authority, cfg.Limits.Join = ca, time.Nanosecond
	first := startWith(t, cfg, tap.option())
	cfg.Synced = first.isClosed
	second := startWith(t, cfg, tap.option())
	o := testxds.EnvoyOptions(t, first.address, second.address)
	o.Role, o.Service, o.Instance = "sidecar", "web", fmt.Sprint(app)
	e := launchEnvoy(t, o)
	e.AwaitStatus("web", "/", 200)
	first.awaitQuiet(t, time.Time{})

	tap.take()
	first.stop()
	second.awaitQuiet(t, time.Time{})
	if sent := tap.take(); len(sent) > 0 || second.stats.certificates.Load() > 0 {
		t.Fatalf("a current sidecar was sent %q, and %d certificates were issued", sent, second.stats.certificates.Load())
	}
	if held := second.HeldRoots(); len(held) != 1 || held[0].Trust == nil {
		t.Errorf("the roots that it kept are not known: %v", held)
	}

	// The cluster and the listener change, and the stream is cut before the endpoints arrive.
	tap.loseEndpoints.Store(true)
	r.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP2})
	wait.For(t, patience, "the endpoints are lost", func() bool { return tap.lost.Load() > 0 })
	cut := time.Now()
	tap.loseEndpoints.Store(false)
	for _, st := range second.snapshot() {
		st.end(errStopping())
	}
	second.awaitQuiet(t, cut)
	sent := tap.take()
	if !slices.ContainsFunc(sent, func(s string) bool { return strings.HasPrefix(s, "endpoint ") }) || second.stats.certificates.Load() > 1 {
		t.Errorf("a warming sidecar was sent %q, and %d certificates were issued", sent, second.stats.certificates.Load())
	}
	e.AwaitStatus("web", "/", 200)
	if strings.Contains(e.process.Output(), "initial fetch timed out") {
		t.Error("Envoy waited for a resource in vain")
	}
}

func TestEnvoy_ReconnectsWithAWorkingSet(t *testing.T) {
	testxds.EnvoyBinary(t)
	patient := func(c *Config) {
		c.Domains, c.Limits.Linger, c.Limits.Load, c.Limits.Gate = []string{"sc.internal"}, time.Minute, time.Minute, time.Minute
	}
	d, tap, app := newMeshRig(t, patient), &wiretap{}, testxds.MeshApp(t)
	for _, name := range []string{"declared", "called", "later"} {
		d.r.Register(t, name, app)
	}
	d.r.Routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "called"})
	cfg := testConfig(t, d.r)
	patient(&cfg)
	cfg.Authority, cfg.Synced = d.ca, d.isClosed
	other := startWith(t, cfg, tap.option())
	e := d.launchSidecar(resources.EnvoyBootstrapOptions{
		Service: "caller", Uses: []string{"declared"}, Listen: localAddress(procs.FreePort(t)), Servers: []string{other.address},
	}, "--concurrency", "2")
	e.HTTP.Timeout = 2 * time.Minute
	e.AwaitStatus("declared", "/", 200)
	first := func(host string, want int) {
		t.Helper()
		if status, body := e.Get(host, "/"); status != want {
			t.Errorf("%s: got %d %q, want %d", host, status, body, want)
		}
	}
	calls := func() {
		first("called", 200)
		first("www.example.org", 200)
		first("unknown", 404)
	}
	calls()
	d.awaitQuiet(t, time.Time{})
	d.running.stop()
	other.awaitQuiet(t, time.Time{})
	if sent := tap.take(); len(sent) > 0 {
		t.Errorf("a current sidecar was sent %q", sent)
	}
	first("later", 200)
	calls()
}
