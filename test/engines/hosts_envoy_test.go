package engines

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// An Envoy that starts answers nothing before it has its hosts. While hosts change, come and go, no request to any other
// fails, nor to the changed one.
func TestEnvoy_ChangingHostsFailsNoRequest(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "one", runBackend(t, "one").Port)
	r.Register(t, "two", runBackend(t, "two").Port)
	for n := range 100 {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "one")
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	var code int
	wait.For(t, patience, "the first answer", func() bool { code, _ = e.get("h1.example", "/"); return code != 0 })
	if code != http.StatusOK {
		t.Errorf("the first answer is %d", code)
	}
	changed, other := e.press("h1.example", 2), e.press("h2.example", 2)
	for n := range 30 {
		service := []string{"two", "one"}[n%2]
		r.Route(t, "r1", "h1.example", "/", service)
		r.Route(t, "new", "new.example", "/", service)
		wait.For(t, patience, "the change", func() bool { _, body := e.get("h1.example", "/"); return body == service+" /" })
		wait.For(t, patience, "the new host", func() bool { code, _ := e.get("new.example", "/"); return code == http.StatusOK })
		r.DeleteRoute(t, "new")
		wait.For(t, patience, "404 for the removed host", func() bool { code, _ := e.get("new.example", "/"); return code == http.StatusNotFound })
	}
	for _, p := range []*testxds.Pressure{changed, other} {
		p.Stop()
		if p.Failed.Load() > 0 || p.Sent.Load() == 0 {
			t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
		}
	}
	requireNoNacks(t, s)
}

// A bootstrap of the first release takes small regular expressions only. A host with a large one is rejected and stays as it
// was, and all others go on changing.
func TestEnvoy_RejectedHost(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	for n := range 20 {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "web")
	}
	s := start(t, r)
	e := runEnvoyWith(t, envoyOptions(t, s.address),
		"--config-yaml", "layered_runtime: {layers: [{name: first, static_layer: {re2: {max_program_size: {error_level: 100}}}}]}")
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("h1.example", "/"); return code == http.StatusOK })
	large := &pb.RouteMatch{Regex: "/[a-z]{200}"}
	r.Routing(t, "large", &pb.Route{Hosts: []string{"h1.example", "large.example"}, Match: large, Service: "web"})
	for n := range 5 {
		host := fmt.Sprintf("n%d.example", n)
		r.Route(t, fmt.Sprintf("n%d", n), host, "/", "web")
		wait.For(t, patience, "another host", func() bool { code, _ := e.get(host, "/"); return code == http.StatusOK })
	}
	if code, _ := e.get("h1.example", "/"); code != http.StatusOK {
		t.Errorf("the host whose new routes are rejected answers %d", code)
	}
	types := s.Proxies()[0].GetTypes()
	if at := slices.IndexFunc(types, func(pt *pb.ProxyType) bool { return pt.GetType() == "host" }); at < 0 || !strings.Contains(types[at].GetNack(), "program size") {
		t.Errorf("shown as %v", types)
	}
}

// firstRelease is a server as the first release was: its route configuration has another name and contains the virtual hosts.
type firstRelease struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	t      *testing.T
	listen string
	// drained counts how often the client gave up the routes of another server: it does when the listener with them has no
	// connections any more.
	drained atomic.Int64
}

func (s *firstRelease) DeltaAggregatedResources(g discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	for n := 1; ; n++ {
		req, err := g.Recv()
		if err != nil {
			return nil // Envoy connects to another server
		}
		if len(req.GetResourceNamesUnsubscribe()) > 0 {
			s.drained.Add(1)
		}
		if req.GetResponseNonce() != "" {
			continue
		}
		out := &discoveryv3.DeltaDiscoveryResponse{TypeUrl: req.GetTypeUrl(), Nonce: fmt.Sprint(n)}
		switch req.GetTypeUrl() {
		case resources.Listener.URL():
			out.Resources = append(out.Resources, s.listener())
		case resources.Route.URL():
			for _, name := range req.GetResourceNamesSubscribe() {
				if name == "edge.default" {
					out.Resources = append(out.Resources, resourceOf(s.t, name, s.routes()))
				}
			}
		}
		if err := g.Send(out); err != nil {
			return nil // as above
		}
	}
}

func resourceOf(t *testing.T, name string, m proto.Message) *discoveryv3.Resource {
	packed, err := anypb.New(m)
	if err != nil {
		t.Error(err)
	}
	return &discoveryv3.Resource{Name: name, Version: "first", Resource: packed}
}

func (s *firstRelease) routes() *routev3.RouteConfiguration {
	return &routev3.RouteConfiguration{Name: "edge.default", VirtualHosts: []*routev3.VirtualHost{{
		Name: "shop.example", Domains: []string{"shop.example"}, Routes: []*routev3.Route{{
			Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
			Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{
				Status: http.StatusOK, Body: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: "first"}},
			}},
		}},
	}}}
}

func (s *firstRelease) listener() *discoveryv3.Resource {
	r, err := resources.EnvoyListener(ir.RoleEdge, "default", netip.MustParseAddrPort(s.listen), 0, resources.Observed{})
	if err != nil {
		s.t.Error(err)
	}
	var l listenerv3.Listener
	var m hcmv3.HttpConnectionManager
	if err := proto.Unmarshal(r.Message, &l); err != nil {
		s.t.Error(err)
	}
	filter := l.GetFilterChains()[0].GetFilters()[0]
	if err := filter.GetTypedConfig().UnmarshalTo(&m); err != nil {
		s.t.Error(err)
	}
	m.GetRds().RouteConfigName = "edge.default"
	packed, err := anypb.New(&m)
	if err != nil {
		s.t.Error(err)
	}
	filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: packed}
	return resourceOf(s.t, r.Name, &l)
}

// forwarder is an address behind which the server can be exchanged.
type forwarder struct {
	address string
	mu      sync.Mutex
	target  string
	open    []net.Conn
}

func newForwarder(t *testing.T) *forwarder {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &forwarder{address: l.Addr().String()}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // the test is over
			}
			running.Go(func() { f.forward(conn) })
		}
	})
	t.Cleanup(func() { l.Close(); f.to(""); running.Wait() })
	return f
}

func (f *forwarder) forward(conn net.Conn) {
	defer conn.Close()
	f.mu.Lock()
	server, err := net.Dial("tcp", f.target)
	if err == nil {
		f.open = append(f.open, conn, server)
	}
	f.mu.Unlock()
	if err != nil {
		return
	}
	defer server.Close()
	var both sync.WaitGroup
	both.Go(func() { _, _ = io.Copy(server, conn); server.Close() })
	both.Go(func() { _, _ = io.Copy(conn, server); conn.Close() })
	both.Wait()
}

// to sends clients to another server.
func (f *forwarder) to(target string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.target = target
	for _, conn := range f.open {
		conn.Close()
	}
	f.open = nil
}

// While the servers of a region are upgraded, Envoys move between old and new ones. No request fails.
func TestEnvoy_MovesBetweenReleases(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "new").Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	for n := range 2000 { // so that Envoy needs some time for them
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "web")
	}
	s, f := start(t, r), newForwarder(t)
	o := envoyOptions(t, f.address)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	old := grpc.NewServer()
	first := &firstRelease{t: t, listen: o.Listen}
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(old, first)
	var serving sync.WaitGroup
	serving.Go(func() { _ = old.Serve(l) })
	t.Cleanup(func() { old.Stop(); serving.Wait() })

	f.to(l.Addr().String())
	e := runEnvoyWith(t, o, "--drain-time-s", "1", "--drain-strategy", "immediate")
	served := func(body string) func() bool {
		return func() bool { _, got := e.get("shop.example", "/"); return got == body }
	}
	wait.For(t, patience, "routes of the first release", served("first"))
	p := e.press("shop.example", 2)
	for n := range int64(3) {
		f.to(s.address)
		wait.For(t, patience, "the present routes", served("new /"))
		f.to(l.Addr().String())
		wait.For(t, patience, "the old routes", served("first"))
		if n < 2 { // then Envoy subscribes to its hosts again, without saying so; at last it does not have to
			wait.For(t, patience, "the end of the other listener", func() bool { return first.drained.Load() > n })
		}
	}
	p.Stop()
	if p.Failed.Load() > 0 || p.Sent.Load() == 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}
}
