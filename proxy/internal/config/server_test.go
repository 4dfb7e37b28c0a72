package config_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/config"
	"supercluster/proxy/internal/router"
	proxystats "supercluster/proxy/internal/stats"
	proxyupstream "supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/figures"
	"supercluster/xds/resources"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/envelope"
)

// server is an xDS server that listens on a port.
type server struct {
	*xds.Server
	address string
	metrics testxds.Metrics
}

func start(t *testing.T, cfg xds.Config) *server {
	t.Helper()
	s := &server{metrics: testxds.NewMetrics()}
	cfg.Region, cfg.Node, cfg.Authorize, cfg.Meter, cfg.Limits.Linger = "dc1", "n1", testxds.Everyone, s.metrics.Meter, 1
	s.Server = xds.New(cfg)
	s.address, _ = testxds.Serve(t, s.Server, grpc.NewServer(xds.ServerOptions()...))
	return s
}

// configClient is the xDS client of a built-in gateway. It records listeners instead of opening them.
type configClient struct {
	*config.Client
	config.Targets
	t    *testing.T
	open sync.Map
	stop func()
}

func (c *configClient) Put(name string, l *pb.BuiltinListener) error {
	if l.GetSettings().GetName() == "taken" {
		return errors.New("address already in use")
	}
	if c.Clusters.Get("web") != nil && !c.Clusters.Warm("web") {
		c.t.Errorf("%s is opened before its cluster is warm", name)
	}
	if names := l.GetCertificates(); len(names) > 0 && c.Certs.Certificate(names[0]) == nil {
		c.t.Errorf("%s is opened without its certificate", name)
	}
	c.open.Store(name, l)
	return nil
}

func (c *configClient) Remove(name string) { c.open.Delete(name) }

func (c *configClient) has(listener string) bool {
	_, ok := c.open.Load("gateway.default.edge." + listener)
	return ok
}

// runConfigClient returns when the client is ready.
func runConfigClient(t *testing.T, source config.Source, servers ...string) *configClient {
	t.Helper()
	log, c := slog.New(slog.NewTextHandler(t.Output(), nil)), &configClient{t: t}
	c.Certs, c.Stats, c.Listeners = certs.NewStore(), proxystats.New(resources.StatsRoutes), c
	c.Clusters = proxyupstream.NewSet(c.Certs, c.Stats, log)
	c.Routes = router.New(c.Clusters, c.Stats)
	source.Bootstrap = resources.EnvoyBootstrapOptions{ID: "edge-1", Region: "dc1", Gateway: "edge", Servers: servers}
	var err error
	if c.Client, err = config.New(source, c.Targets, log); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var parts sync.WaitGroup
	parts.Go(func() { c.Run(ctx) })
	parts.Go(func() {
		if err := c.Clusters.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	c.stop = func() { cancel(); parts.Wait() }
	t.Cleanup(c.stop)
	select {
	case <-c.Ready():
	case <-time.After(testxds.Patience):
		t.Fatal("the client is not ready")
	}
	return c
}

func TestBuiltinClient_EmptyRegistryAndRejection(t *testing.T) {
	r := testxds.NewRegistry(t)
	r.Gateway(t, &pb.GatewayListener{Name: "web", Port: 80}, &pb.GatewayListener{Name: "taken", Port: 81})
	s := start(t, xds.Config{Views: r})
	if c := runConfigClient(t, config.Source{}, s.address); !c.has("web") {
		t.Error("a listener without hosts is not open")
	}
	wait.For(t, testxds.Patience, "one rejected listener", func() bool {
		warnings := s.Proxies()[0].GetWarnings()
		return len(warnings) == 1 && strings.HasPrefix(warnings[0], "listener gateway.default.edge.taken is rejected")
	})
	if p := s.Proxies()[0]; p.GetClient() != "builtin" || p.GetRole() != "edge" || s.OutdatedProxies()[0].GetClient() != "builtin" {
		t.Errorf("proxy: %v", p)
	}
}

func TestBuiltinClient_RestartsWithoutServersAndResumes(t *testing.T) {
	key, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
	if err != nil {
		t.Fatal(err)
	}
	r := testxds.NewRegistry(t)
	r.Register(t, "web", 1)
	r.Route(t, "web", "shop.example", "/", "web")
	secure := testgrpc.FromText(t, &pb.GatewayListener{},
		`name: "secure" port: 443 protocol: LISTENER_PROTOCOL_HTTPS certificates {certificate: "shop"}`)
	r.Gateway(t, secure, &pb.GatewayListener{Name: "web", Port: 80})
	s, source := start(t, xds.Config{Views: r, Secrets: key}), config.Source{DataDir: t.TempDir()}
	c := runConfigClient(t, source, s.address)
	if got := c.WithoutCertificate(); len(got) != 1 || c.has("secure") {
		t.Errorf("listeners without a certificate: %v", got)
	}
	r.Certificate(t, key, "shop", testca.New().Issue(testca.Names("shop.example")))
	wait.For(t, testxds.Patience, "the listener whose certificate came late", func() bool { return c.has("secure") })
	c.stop()

	var up atomic.Bool
	source.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if !up.Load() || address != s.address {
			return nil, errors.New("down")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	r.Gateway(t, secure)
	c = runConfigClient(t, source, "down:1", s.address)
	if !c.has("secure") || !c.has("web") || !c.Clusters.Warm("web") || c.Connected() {
		t.Fatal("the saved configuration is not in effect")
	}
	up.Store(true)
	wait.For(t, testxds.Patience, "the removal, and one resumed resource of each type", func() bool {
		return !c.has("web") && s.metrics.Count("supercluster.xds.resumed") == 6
	})
}

func TestBuiltinClient_ReportsTrafficAndLoad(t *testing.T) {
	t.Parallel()
	r := testxds.NewRegistry(t)
	r.Register(t, "web", 9001)
	r.Register(t, "api", 9002)
	r.Route(t, "web", "shop.example", "/", "web")
	r.Route(t, "api", "shop.example", "/api", "api")
	r.Resource(t, `failover {name: "web" target {kind: SERVICE name: "web"} capacity: 100}`)
	s := start(t, xds.Config{Views: r})
	c := runConfigClient(t, config.Source{ReportInterval: 50 * time.Millisecond}, s.address)
	route, cluster := c.Stats.Route("shop.example", "web"), c.Clusters.Get("web")
	for _, by := range []pb.TrafficBy{pb.TrafficBy_TRAFFIC_BY_ROUTE, pb.TrafficBy_TRAFFIC_BY_SERVICE} {
		wait.For(t, testxds.Patience, by.String(), func() bool {
			route.Observe(200, time.Millisecond)
			cluster.Stats().Observe(200, time.Millisecond)
			return slices.ContainsFunc(figures.Merge(s.Traffic(by)), func(x *pb.Traffic) bool { return x.GetName() == "web" && x.GetRequestsPerSecond() > 0 })
		})
	}
	wait.For(t, testxds.Patience, "a load report", func() bool {
		e := cluster.Pick(&proxyupstream.Choice{})
		e.Begin()
		e.End(false)
		return len(s.Rates()) == 1
	})
}
