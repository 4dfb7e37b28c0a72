package xds

import (
	"context"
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
	"supercluster/internal/testutil/wait"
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

func TestEnvoy_ReconnectsInEveryVersion(t *testing.T) {
	eachEnvoyVersion(t, func(t *testing.T, _ string) { testReconnects(t) })
}

// The sidecar calls its own instance, so each request uses its certificate on both sides.
func testReconnects(t *testing.T) {
	envoyBinary(t)
	r, ca, tap, app := newRegistry(t), newRigCA(t, rigDomain, "dc1"), &wiretap{}, rigApp(t)
	r.register(t, "web", app, withSidecarPort(freePort(t)))
	cfg := testConfig(t, r)
	cfg.Authority, cfg.Limits.Join = ca, time.Nanosecond
	first := startWith(t, cfg, tap.option())
	cfg.Synced = first.isClosed
	second := startWith(t, cfg, tap.option())
	o := envoyOptions(t, first.address, second.address)
	o.Role, o.Service, o.Instance = "sidecar", "web", fmt.Sprint(app)
	e := runEnvoyWith(t, o)
	e.awaitStatus("web", "/", 200)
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
	r.define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP2})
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
	e.awaitStatus("web", "/", 200)
	if strings.Contains(e.process.Output(), "initial fetch timed out") {
		t.Error("Envoy waited for a resource in vain")
	}
}

// localNodes are servers of one region in this process.
type localNodes struct{ sync.Map }

func (n *localNodes) Alive() []string { return []string{"n1", "n2", "old"} }

func (n *localNodes) Call(ctx context.Context, node string, _ uint8, payload []byte) ([]byte, error) {
	if s, ok := n.Load(node); ok {
		return s.(*running).HandleLoad(ctx, "", payload)
	}
	return nil, errNotReady()
}

func TestEnvoy_RejectedAtTheLimitGoesElsewhere(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.register(t, "web", runBackend(t, "web").port)
	r.route(t, "shop", "shop.example", "/", "web")
	full := start(t, r, func(c *Config) { c.Limits.Streams = 1 })
	other := start(t, r, func(c *Config) { c.Synced = func() bool { return full.stats.overloaded.Load() > 0 } })
	existing := openDelta(t, dial(t, full.address))
	if err := existing.Send(hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := existing.Recv(); err != nil {
		t.Fatal(err)
	}
	runEnvoy(t, full.address, other.address).awaitStatus("shop.example", "/", 200)
	if full.ProxyCount() != 1 || other.ProxyCount() != 1 {
		t.Errorf("the full server has %d streams and the other %d", full.ProxyCount(), other.ProxyCount())
	}
}

func TestEnvoy_StreamsSpreadWithoutFailedRequests(t *testing.T) {
	envoyBinary(t)
	r, nodes := newRegistry(t), &localNodes{}
	r.register(t, "web", runBackend(t, "web").port)
	r.route(t, "shop", "shop.example", "/", "web")
	var up atomic.Bool
	busy := start(t, r, func(c *Config) { c.Nodes, c.Limits.Rebalance = nodes, 50*time.Millisecond })
	back := start(t, r, func(c *Config) { c.Node, c.Synced = "n2", up.Load })
	nodes.Store("n1", busy)
	nodes.Store("n2", back)
	var envoys []*envoy
	for n := range 6 {
		o := envoyOptions(t, busy.address, back.address)
		o.ID = fmt.Sprint("edge-", n)
		envoys = append(envoys, runEnvoyWith(t, o))
	}
	for _, e := range envoys {
		e.awaitStatus("shop.example", "/", 200)
	}
	up.Store(true)
	wait.For(t, patience, "the streams have spread", func() bool {
		for _, e := range envoys {
			if code, body := e.get("shop.example", "/"); code != 200 {
				t.Fatalf("a request failed: %d %s", code, body)
			}
		}
		return back.ProxyCount() >= 2 && busy.ProxyCount() >= 2 && back.ProxyCount()+busy.ProxyCount() == 6
	})
}
