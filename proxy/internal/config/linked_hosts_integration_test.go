//go:build integration

package config_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// hostFollower applies the virtual hosts of a server to a router whose policies only report themselves.
type hostFollower struct {
	*testing.T
	stream  testxds.DeltaStream
	table   *router.Table
	handler message.Handler
	hosts   map[string]*routev3.VirtualHost
}

func followHosts(t *testing.T, s *server, gateway string, links bool) *hostFollower {
	f := &hostFollower{T: t, stream: testxds.OpenDelta(t, testgrpc.Dial(t, s.address)), hosts: map[string]*routev3.VirtualHost{}}
	f.table = router.New(upstream.NewSet(nil, nil, nil), nil)
	f.table.Use(router.Policies{Builders: []filter.Builder{func(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
		text := p.String()
		return func(q *message.Request, next filter.Next) *message.Response {
			res := next(q)
			res.Header.Add("policies", text+" counted for "+q.VirtualHost)
			return res
		}, nil
	}}})
	var err error
	f.handler, err = f.table.Handler(&pb.BuiltinListener{Settings: &pb.GatewayListener{Name: "web"}}, nil, nil)
	f.check(err)
	node := testxds.Node(resources.BuiltinRole)
	node.Metadata.Fields[resources.MetadataGateway] = structpb.NewStringValue(gateway)
	node.Metadata.Fields[resources.MetadataLinks] = structpb.NewStringValue(fmt.Sprint(links))
	f.check(f.stream.Send(&discoveryv3.DeltaDiscoveryRequest{Node: node, TypeUrl: resources.VirtualHost.URL()}))
	return f
}

func (f *hostFollower) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// await applies responses until a host has arrived.
func (f *hostFollower) await(host string) {
	for f.hosts["edge.default.hosts/"+host] == nil {
		r, err := f.stream.Recv()
		f.check(err)
		for _, resource := range r.GetResources() {
			m := &routev3.VirtualHost{}
			f.check(resource.GetResource().UnmarshalTo(m))
			f.check(f.table.PutHost(m))
			f.hosts[m.GetName()] = m
		}
		for _, name := range r.GetRemovedResources() {
			f.table.RemoveHost(name)
			delete(f.hosts, name)
		}
		f.check(f.stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce()}))
	}
}

func (f *hostFollower) outcome(method, host, path string) string {
	q := &message.Request{
		Conn: &message.Conn{Remote: netip.MustParseAddrPort("10.0.0.1:1")}, Protocol: "HTTP/1.1", Method: method, Authority: host, Target: path,
	}
	q.Header.Add("origin", "https://a.example")
	q.Header.Add("access-control-request-method", "PUT")
	res, route := f.handler.Serve(q), message.RouteInfo{}
	if q.Route != nil {
		route = *q.Route
	}
	return fmt.Sprintln(res.Status, route.Name, route.Namespace, res.Header.Get("location"), res.Header.Get("policies"))
}

// changeRoutes replaces a few routes, and their policies.
func changeRoutes(t *testing.T, r *testxds.Registry, rnd *rand.Rand) {
	oneOf := func(all ...string) string { return all[rnd.IntN(len(all))] }
	for range 4 {
		name := fmt.Sprintf(`name: "r%d" namespace: %q`, rnd.IntN(12), oneOf("default", "default", "default", "blog"))
		path := oneOf("/a", "/a/b", "/b", "/b", "/a", "/")
		r.Resource(t, "route {%s hosts: %q %s %s %s}", name, oneOf("a.shop.example", "b.example", "*.shop.example", "*.example", "*", "*"),
			oneOf(`prefix: "`+path+`"`, `match {path: "`+path+`"}`, `prefix: "`+path+`" match {methods: "PUT"}`),
			oneOf(`redirect {host: "x"}`, `answer {status: 204}`, `service: "missing"`), oneOf("", "", `listeners: "web"`))
		own := fmt.Sprintf(`%s target {kind: ROUTE %s}`, name, strings.Split(name, " namespace")[0])
		switch rnd.IntN(14) {
		case 0:
			r.Resource(t, `access {%s allow {clients: "10.0.0.0/8"}}`, own)
		case 1:
			r.Resource(t, `limit {%s rates {requests: 1000}}`, own)
		case 2, 3, 4:
			r.Resource(t, `transform {%s cors {origins: "*"}}`, own)
		}
	}
}

// A proxy that follows the references between hosts treats every request like one that receives copies.
func TestLinkedHosts_BehaveLikeCopies(t *testing.T) {
	const gateway = `gateway {name: "edge" proxies: "*" listeners {name: "web" port: 80} %s}`
	linked := 0
	for seed := range uint64(16) {
		r, rnd := testxds.NewRegistry(t), rand.New(rand.NewPCG(seed, 91))
		r.Tenants(t)
		r.Resource(t, gateway, "")
		if target := []string{"", "", "kind: NAMESPACE", `kind: GATEWAY name: "edge"`}[seed%4]; target != "" {
			r.Resource(t, `transform {name: "all" target {%s} cors {origins: "https://all.example"}}`, target)
		}
		s, name := start(t, xds.Config{Views: r}), []string{"edge", "edge", ""}[seed%3]
		copies, links := followHosts(t, s, name, false), followHosts(t, s, name, true)
		for round := range 8 {
			changeRoutes(t, r, rnd)
			if rnd.IntN(2) == 0 {
				r.Resource(t, gateway, []string{
					"", "explicit_routes: true", `serves {namespace: "blog" hosts: "*.shop.example"}`,
					`serves {namespace: "blog" hosts: "*.example"} serves {namespace: "default" hosts: "b.example"}`,
					`serves {namespace: "blog" hosts: "*"} serves {namespace: "default" hosts: "*.example" hosts: "*.test"}`,
				}[rnd.IntN(5)])
			}
			last := fmt.Sprintf("round-%d.test", round)
			r.Resource(t, `route {name: "last" hosts: %q listeners: "web" prefix: "/last" answer {status: 204}}`, last)
			copies.await(last)
			links.await(last)
			for name, m := range links.hosts {
				if copies.hosts[name].GetMetadata() != nil {
					t.Fatalf("a copy refers to another host: %v", copies.hosts[name])
				}
				if m.GetMetadata().GetFilterMetadata()[resources.BuiltinInherits].GetFields()["host"] != nil {
					linked++
				}
			}
			for _, host := range []string{"a.shop.example", "c.shop.example", "b.example", "c.example", "other", last} {
				for _, path := range []string{"/", "/a", "/a/b", "/a/b/c", "/b", "/c", "/a;x", "/c/..%2Fa", "/%2Fb"} {
					for _, method := range []string{"GET", "PUT", "OPTIONS", "put"} {
						if got, want := links.outcome(method, host, path), copies.outcome(method, host, path); got != want {
							t.Fatalf("seed %d, round %d, %s %s%s: got %s want %s", seed, round, method, host, path, got, want)
						}
					}
				}
			}
		}
	}
	if linked < 100 {
		t.Errorf("only %d hosts referred to another", linked)
	}
}
