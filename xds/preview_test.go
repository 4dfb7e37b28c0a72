package xds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// previewed shows what records change for which clients.
func (b *bench) previewed(clients []*driver, records ...*pb.Resource) string {
	b.t.Helper()
	q, err := b.pub.previewWith(nil, "default", records)
	if err != nil {
		return err.Error()
	}
	for _, d := range clients {
		q.count(d.s)
	}
	var all []string
	for _, c := range q.changes() {
		who := c.GetRole()
		if c.GetGateway() != "" {
			who += " of " + c.GetGateway()
		}
		all = append(all, fmt.Sprintf("%d %s: %s %s", c.GetClients(), who, c.GetKind(), strings.Join(c.GetNames(), " ")))
	}
	return strings.Join(all, ", ")
}

// A preview says what changes for whom, and publishes nothing.
func TestPreview(t *testing.T) {
	b := newBench(t, shop(t))
	b.registry.Route(t, "other", "other.example", "/", "api")
	b.publish()
	caller := b.connect(ir.RoleGRPC, false)
	for _, typ := range []resources.Type{lds, rds, cds, eds} {
		caller.want(typ, "web")
		caller.settle()
	}
	b.registry.Gateway(t, &pb.GatewayListener{Name: "web", Port: 80, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP})
	b.publish()
	clients := []*driver{settledEdge(b, "hosts"), settledEdge(b, "sotw"), caller, b.connectGateway("edge")}
	web := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}
	route := func(name, host, prefix, service string) *pb.Resource {
		return &pb.Resource{Value: &pb.Resource_Route{Route: &pb.Route{Name: name, Hosts: []string{host}, Prefix: prefix, Service: service}}}
	}
	for _, tt := range []struct {
		records []*pb.Resource
		want    string
	}{
		{[]*pb.Resource{route("web", "shop.example", "/", "web")}, ""}, // as it is
		{[]*pb.Resource{route("web", "shop.example", "/", "api")}, "2 edge: routes shop.example, 1 edge of edge: routes shop.example"},
		{[]*pb.Resource{route("new", "new.example", "/", "web"), route("other", "other.example", "/", "web")}, "2 edge: routes new.example other.example, 1 edge of edge: routes new.example other.example"},
		{
			[]*pb.Resource{testxds.ResilienceFor("web", web, 10)},
			"2 edge: routes shop.example, 2 edge: service web, " +
				"1 edge of edge: routes shop.example, 1 edge of edge: service web, 1 grpc: service web",
		},
		{
			[]*pb.Resource{testxds.FaultFor("web", web, 500,
				time.Now().Add(time.Hour))}, "2 edge: routes shop.example, 1 edge of edge: routes shop.example, 1 grpc: service web",
		},
		{[]*pb.Resource{{Value: &pb.Resource_Service{Service: &pb.Service{Name: "api", Protocol: pb.Protocol_PROTOCOL_GRPC}}}}, "2 edge: routes other.example shop.example, 2 edge: service api, 1 edge of edge: routes other.example shop.example, 1 edge of edge: service api"},
		{
			[]*pb.Resource{testxds.ForGateway(&pb.Transform{Lua: "function envoy_on_request(h) end"},
				"edge")}, "1 edge of edge: routes other.example shop.example",
		},
		{[]*pb.Resource{{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{Name: "edge", Listeners: []*pb.GatewayListener{{Name: "next", Port: 81}}}}}}, "1 edge of edge: listener next web"},
	} {
		if got := b.previewed(clients, tt.records...); got != tt.want {
			t.Errorf("%v: got %s, want %s", tt.records, got, tt.want)
		}
	}
	for _, d := range clients {
		d.nothing()
	}
	if _, err := b.pub.previewWith(nil, "default", []*pb.Resource{route("web", "", "/", "")}); !fault.Is(err, fault.Invalid) {
		t.Errorf("a record that cannot be written: %v", err)
	}
}

func BenchmarkPreview(b *testing.B) {
	r := newRegistry(b)
	for n := range 10_000 {
		name := fmt.Sprintf("r%d", n)
		r.Route(b, name, name+".example", "/", "web")
	}
	r.Register(b, "web", 9001)
	bench := newBench(b, r)
	for b.Loop() {
		if got := bench.previewed(nil, testxds.ResilienceFor("web", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, 10)); got != "" {
			b.Fatal(got)
		}
	}
}

// A preview compares the clusters of a client that has an identity with clusters that have mutual TLS too.
func TestPreview_ClientsWithAnIdentity(t *testing.T) {
	m := newMeshRig(t)
	m.r.Register(t, "db", 9000, withSidecarPort(21000))
	m.r.Route(t, "db", "db.example", "/", "db")
	m.r.Serve(t, 80)
	for _, claims := range []string{"role=edge listen=127.0.0.1:1", "role=edge gateway=edge"} {
		m.subscribeSecrets(t, true, claims).receive(t)
	}
	// A timeout changes the routes to the service, but not its cluster.
	changes, err := m.Preview(t.Context(), "default", []*pb.Resource{{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "db", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "db"}, Timeouts: &pb.Timeouts{Total: durationpb.New(time.Second)},
	}}}})
	if err != nil || len(changes) != 2 || changes[0].GetKind() != "routes" || changes[1].GetKind() != "routes" {
		t.Errorf("got %v, %v; want the routes of both clients", changes, err)
	}
}

func TestPreview_ACertificateThatAGatewayLacks(t *testing.T) {
	r := newRegistry(t)
	r.Gateway(t, testxds.HTTPSListener("web", 443, &pb.ServedCertificate{Certificate: "shop"}))
	b := newBench(t, r)
	clients := []*driver{b.connectGateway("edge")}
	for name, want := range map[string]string{"shop": "1 edge of edge: certificate shop", "other": ""} {
		created := &pb.Resource{Value: &pb.Resource_Certificate{Certificate: &pb.TLSCertificate{Name: name}}}
		if got := b.previewed(clients, created); got != want {
			t.Errorf("certificate %s: got %q, want %q", name, got, want)
		}
	}
}
