//go:build integration

package consul_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"supercluster/api/authn"
	"supercluster/api/server"
	"supercluster/dns"
	"supercluster/health"
	"supercluster/region"
	"supercluster/registry/live"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/testnode"
)

// The names of the region and the node of every test server.
const (
	regionName = "dc1"
	serverName = "n1"
)

// patience bounds each wait for something that must happen.
const patience = 30 * time.Second

// shared is the server of all tests that do not need their own. The first of them starts it.
var shared struct {
	once   sync.Once
	server *testServer
	err    error
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(suite{m}) }

// suite stops the shared server after the tests, before the search for leaks.
type suite struct{ tests *testing.M }

func (s suite) Run() int {
	code := s.tests.Run()
	if shared.server != nil {
		if err := shared.server.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}

// testServer is a region of one node that runs checks. A caller without a token has full access.
type testServer struct {
	url    string
	http   *http.Client
	api    *server.Server
	conn   *grpc.ClientConn
	region *region.Region
	views  *live.Runner
	dns    *dns.Server
	// stop may be called more than once.
	stop func() error
}

func sharedServer(t testing.TB) *testServer {
	t.Helper()
	shared.once.Do(func() { shared.server, shared.err = startServer() })
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.server
}

// ownServer starts a server for one test.
func ownServer(t testing.TB, change ...func(*server.Config)) *testServer {
	t.Helper()
	s, err := startServer(change...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func startServer(change ...func(*server.Config)) (*testServer, error) {
	dir, err := os.MkdirTemp("", "consul-test-")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var group errgroup.Group
	s := &testServer{http: &http.Client{
		Transport:     &http.Transport{MaxIdleConnsPerHost: 64},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	s.stop = sync.OnceValue(func() error {
		if s.conn != nil {
			_ = s.conn.Close()
		}
		s.http.CloseIdleConnections()
		cancel()
		return errors.Join(group.Wait(), os.RemoveAll(dir))
	})
	if err := s.start(ctx, &group, dir, change); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func (s *testServer) start(ctx context.Context, group *errgroup.Group, dir string, change []func(*server.Config)) (err error) {
	var rpc, web net.Listener
	for _, l := range []*net.Listener{&rpc, &web} {
		if *l, err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0"); err != nil {
			return err
		}
	}
	s.url = "http://" + web.Addr().String()
	nodes, stop, err := testnode.Open(region.Config{Region: regionName, DataDir: dir, GRPC: rpc.Addr().String(), HTTP: web.Addr().String()}, 1)
	if err != nil {
		return err
	}
	group.Go(func() error { <-ctx.Done(); return stop() })
	s.region, s.views = nodes[0].Region, nodes[0].Views
	checks := health.New(health.Config{Views: s.views, Propose: s.region.Propose, Node: serverName})
	tokens := &authn.Tokens{
		Policy: func() *rbac.Policy { return s.views.View().Policy() },
		CatchUp: func(ctx context.Context) error {
			at, err := s.region.Linearize(ctx)
			return errors.Join(err, s.views.Wait(ctx, at))
		},
	}
	s.dns = dns.New(dns.Config{View: s.views.View, Region: regionName, Addr: "127.0.0.1:0", Consul: true})
	if err := s.dns.Listen(); err != nil {
		return err
	}
	group.Go(func() error { return s.dns.Run(ctx) })
	cfg := server.Config{
		Region: s.region, Views: s.views, Heartbeats: checks, Principal: tokens.Or(authn.Dev()), Consul: true, DNS: s.dns,
		RegionName: regionName, Node: serverName, Version: "test",
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	}
	for _, fn := range change {
		fn(&cfg)
	}
	api, err := server.New(cfg)
	if err != nil {
		return err
	}
	s.api = api
	group.Go(func() error { return checks.Run(ctx) })
	group.Go(func() error { return api.Run(ctx, rpc, web) })
	s.conn, err = grpc.NewClient(rpc.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	return err
}
