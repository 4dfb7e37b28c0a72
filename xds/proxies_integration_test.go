//go:build integration

// These tests need both a proxy and the server's unexported state. Other tests with a proxy belong in test/engines.

package xds

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy"
	"supercluster/registry"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// BenchmarkEnvoy measures how long a changed endpoint takes until the real Envoy, under load, has acknowledged it.
func BenchmarkEnvoy(b *testing.B) {
	r := newRegistry(b)
	one, two := testxds.RunBackend(b, "one"), testxds.RunBackend(b, "two")
	r.Register(b, "web", one.Port)
	r.Route(b, "shop", "shop.example", "/", "web")
	s := start(b, r)
	e := launchEnvoy(b, testxds.EnvoyOptions(b, s.address))
	wait.For(b, patience, "the first answer", func() bool { code, _ := e.Get("shop.example", "/"); return code == 200 })
	p := e.Press("shop.example", "/", 1)
	session := s.snapshot()[0].session.Load()
	acked := func() uint64 {
		session.mu.Lock()
		defer session.mu.Unlock()
		return session.subscriptions[eds].ackedSeq
	}
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		before, begin := acked(), time.Now()
		r.Register(b, "web", two.Port, func(in *pb.Instance) { in.Weight = uint32(1 + n%2) })
		wait.Until(wait.NoTimeout, 50*time.Microsecond, func() bool { return acked() != before })
		took = append(took, time.Since(begin))
		time.Sleep(5 * time.Millisecond)
	}
	p.Stop()
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "p50-ms")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
	b.ReportMetric(float64(p.Failed.Load()), "failed")
}

// testProxy is a running Envoy.
type testProxy struct {
	testxds.Client
	process *procs.Process
}

func launchEnvoy(t testing.TB, o resources.EnvoyBootstrapOptions, args ...string) testProxy {
	t.Helper()
	bootstrap, err := resources.EnvoyBootstrap(o)
	if err != nil {
		t.Fatal(err)
	}
	return testProxy{testxds.NewClient(t, o.Listen), procs.RunEnvoy(t, testxds.EnvoyBinary(t), bootstrap, args...)}
}

// launchSidecar starts a sidecar of a service that connects to the rig's server, and to those in the options.
func (m *meshRig) launchSidecar(o resources.EnvoyBootstrapOptions, args ...string) testProxy {
	m.t.Helper()
	m.awaitPublished(m.t)
	o.ID, o.Role, o.Region, o.Servers = o.Service+"-1", "sidecar", "dc1", append([]string{m.address}, o.Servers...)
	return launchEnvoy(m.t, o, args...)
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// badCluster returns a cluster that passes validation but that Envoy rejects, since its load balancing does not fit
// its discovery type.
func badCluster(t *testing.T, name string) *resources.Resource {
	t.Helper()
	value, err := proto.Marshal(&clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED,
	})
	if err != nil {
		t.Fatal(err)
	}
	field := func(b []byte, n protowire.Number, v string) []byte {
		return protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), v)
	}
	message := string(field(field(nil, 1, cds.URL()), 2, string(value)))
	return &resources.Resource{
		Name: name, Version: 1, SotW: field(nil, 2, message),
		Delta: field(nil, 2, string(field(field(field(nil, 3, name), 1, resources.VersionText(1)), 2, message))),
	}
}

// A real Envoy that rejects a cluster gets no route to it and everything else at once. The list of proxies names the
// cluster.
func TestEnvoy_RejectedCluster(t *testing.T) {
	testRejectedCluster(t, func(o resources.EnvoyBootstrapOptions) { launchEnvoy(t, o) })
}

// TestBuiltin continues the test of the same name in test/engines.
func TestBuiltin(t *testing.T) {
	t.Run("RejectedCluster", func(t *testing.T) {
		testRejectedCluster(t, func(o resources.EnvoyBootstrapOptions) {
			cfg := proxy.Config{Source: proxy.Source{Bootstrap: o}, Log: slog.New(slog.NewTextHandler(t.Output(), nil))}
			var running sync.WaitGroup
			running.Go(func() {
				if err := proxy.Run(t.Context(), cfg); err != nil {
					t.Errorf("the built-in proxy: %v", err)
				}
			})
			t.Cleanup(running.Wait)
		})
	})
}

func testRejectedCluster(t *testing.T, runProxy func(resources.EnvoyBootstrapOptions)) {
	r := newRegistry(t)
	r.Register(t, "web", testxds.RunBackend(t, "web").Port)
	r.Register(t, "bad", testxds.RunBackend(t, "bad").Port) // no route leads to it yet, so an edge does not get it
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	o := testxds.EnvoyOptions(t, s.address)
	runProxy(o)
	e := testxds.NewClient(t, o.Listen)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.Get("shop.example", "/"); return code == http.StatusOK })
	session := s.snapshot()[0].session.Load()
	session.cache.publish(session.tenant, batch{puts: []put{{typ: cds, res: badCluster(t, "bad")}}})

	good := testxds.RunBackend(t, "good")
	r.Register(t, "good", good.Port)
	r.Route(t, "bad", "bad.example", "/", "bad")
	r.Route(t, "good", "good.example", "/", "good")
	wait.For(t, patience, "the route to the rejected cluster answers by itself", func() bool {
		code, body := e.Get("bad.example", "/")
		return code == http.StatusServiceUnavailable && body == "no service bad\n"
	})
	for n := range 5 {
		began, host := time.Now(), fmt.Sprintf("n%d.example", n)
		r.Route(t, fmt.Sprintf("n%d", n), host, "/", "good")
		wait.For(t, patience, "another route", func() bool { code, _ := e.Get(host, "/"); return code == http.StatusOK })
		if took := time.Since(began); took > s.limits.Gate/2 {
			t.Errorf("a route that has nothing to do with the rejected cluster took %v", took)
		}
	}
	for _, pt := range s.Proxies()[0].GetTypes() {
		if pt.GetType() == "cluster" && !strings.Contains(pt.GetNack(), "bad") {
			t.Errorf("shown as %v", pt)
		}
		t.Log(pt)
	}
}

func (m *meshRig) endJoinDelay() {
	m.awaitPublished(m.t)
	m.variants.mu.Lock()
	defer m.variants.mu.Unlock()
	for _, x := range m.variants.all {
		x.publisher.endJoinDelay()
	}
}

func TestSidecar_AdoptionFailsNoRequest(t *testing.T) {
	m, one, two := newMeshRig(t, func(c *Config) { c.Limits.Join = time.Hour }), testxds.RunCountingApp(t), testxds.RunCountingApp(t)
	m.r.Register(t, "db", one.Port)
	options := resources.EnvoyBootstrapOptions{Service: "db", Instance: fmt.Sprint(one.Port)}
	web := m.launchSidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(procs.FreePort(t))})
	sidecar, port := m.launchSidecar(options), procs.FreePort(t)
	web.AwaitStatus("db", "/", http.StatusOK)
	wait.For(t, patience, "the sidecar waits for its port", testxds.Warns(m, "has no sidecar port"))
	load := web.Press("db", "/", 2)
	grows := func(what string, n *atomic.Int64) {
		t.Helper()
		from := n.Load()
		wait.For(t, patience, what, func() bool { return n.Load() > from+20 })
		if load.Failed.Load() > 0 {
			load.Stop()
			t.Fatalf("%s: %d requests failed; the first: %s", what, load.Failed.Load(), load.First)
		}
	}
	plain := testxds.Client{T: t, Listen: localAddress(port), HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}

	open := func(port int) {
		m.r.Register(t, "db", one.Port, withSidecarPort(port))
		m.AwaitSidecar(localAddress(port), registry.ServiceOf("", "", "db"))
		m.endJoinDelay()
	}
	open(port)
	grows("the only instance gains a sidecar", &one.Mutual)
	m.r.Register(t, "db", two.Port)
	grows("the other serves beside it", &two.Plain)
	for range 2 {
		m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
		plain.AwaitStatus("db", "/", 0)
		wait.For(t, patience, "strict mode skips the instance without a sidecar", func() bool {
			before := two.Plain.Load()
			grows("strict", &one.Mutual)
			return two.Plain.Load() == before
		})
		m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_PERMISSIVE)
		plain.AwaitStatus("db", "/", http.StatusOK)
		grows("permissive", &two.Plain)
	}

	for _, st := range m.snapshot() {
		st.end(errors.New("reconnect"))
		wait.For(t, patience, "a proxy reconnects", func() bool {
			now := m.snapshot()
			return len(now) == 2 && now[0] != st && now[1] != st
		})
		grows("after a reconnect", &one.Mutual)
	}

	sidecar.process.Stop()
	grows("the sidecar is down", &two.Plain)
	m.launchSidecar(options)
	m.AwaitSidecar(plain.Listen, registry.ServiceOf("", "", "db"))
	grows("the sidecar is back", &one.Mutual)

	m.r.Deregister(t, "db", two.Port)
	grows("one instance is left", &one.Mutual)
	open(procs.FreePort(t))
	grows("the sidecar port changes", &one.Mutual)
	m.r.Register(t, "db", one.Port)
	grows("the only instance loses its sidecar", &one.Plain)
}
