package xds

import (
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Only the proxies that a gateway lists may be it, and so have its keys.
func TestGateway_AdmitsItsProxies(t *testing.T) {
	r := newRegistry(t)
	write := func(proxies ...string) {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
			Name: "edge", Proxies: proxies, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}},
		}}})
	}
	write("edge-1")
	b := newBench(t, r)
	join := func(principal string) (*audience, error) {
		return b.pub.attach(&client{id: "x", role: ir.RoleEdge, namespace: registry.NamespaceOf("", ""), gateway: "edge", principal: principal})
	}
	if _, err := join("sidecar"); !fault.Is(err, fault.Denied) {
		t.Errorf("a proxy that is not listed: %v", err)
	}
	a, err := join("edge-1")
	if err != nil {
		t.Fatal(err)
	}
	write("edge-2")
	b.publish()
	if a.gateway.admits(&client{principal: "edge-1"}) || !a.gateway.admits(&client{principal: "edge-2"}) {
		t.Error("a connected proxy goes on after the gateway does not list it any more")
	}
	a.release()
	if _, err := join(""); err != nil {
		t.Errorf("in dev: %v", err)
	}
}

func TestGateway_ExplicitRoutesGetOnlyTheirClusters(t *testing.T) {
	r := newRegistry(t)
	write := func(listener string) {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
			Name: "edge", ExplicitRoutes: true, Listeners: []*pb.GatewayListener{{Name: listener, Port: 80}},
		}}})
	}
	for name, listeners := range map[string][]string{"plain": nil, "first": {"first"}, "second": {"second"}} {
		r.Register(t, name, 8080)
		r.Routing(t, name, &pb.Route{Service: name, Listeners: listeners})
	}
	write("first")
	b := newBench(t, r)
	a, err := b.pub.attach(&client{id: "x", role: ir.RoleEdge, namespace: registry.NamespaceOf("", ""), gateway: "edge"})
	if err != nil {
		t.Fatal(err)
	}
	defer a.release()
	for _, listener := range []string{"first", "second"} {
		write(listener)
		if b.publish(); len(a.gateway.led) != 1 || a.gateway.led[listener] != 1 {
			t.Errorf("with the listener %s, the gateway has the clusters %v", listener, a.gateway.led)
		}
	}
}

// connectGateway connects an Envoy that is a gateway of the default namespace, and gives it everything.
func (b *bench) connectGateway(name string) *driver {
	b.t.Helper()
	n := testxds.Node(ir.RoleEdge)
	n.UserAgentName = "envoy"
	n.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40}}}
	n.Metadata.Fields[resources.MetadataGateway] = structpb.NewStringValue(name)
	d := b.connectNode(n, true)
	for _, t := range []resources.Type{cds, lds, vhs} {
		d.send(t)
	}
	d.send(rds, add(edgeRoutes))
	d.settle()
	return d
}

// A policy for a gateway changes the hosts of its clients alone. Without one they share those of other edges.
func TestGateway_Policies(t *testing.T) {
	r := shop(t)
	for _, name := range []string{"edge", "inner"} {
		r.Policy(t, &pb.Resource{
			Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{Name: name, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}}}},
		})
	}
	b := newBench(t, r)
	edge, inner, plain := b.connectGateway("edge"), b.connectGateway("inner"), settledEdge(b, "hosts")
	host := hostName("shop.example")
	stored := func(d *driver) *encoded { return d.s.tenant.tables[vhs].entries[host].res }
	if stored(edge) != stored(plain) || stored(edge) != stored(inner) {
		t.Error("a host has bytes of its own for each gateway")
	}
	r.Policy(t, testxds.ForGateway(&pb.Transform{Lua: "function envoy_on_request(h) end"}, "edge"))
	b.publish()
	edge.expectAcked("host [" + hostName("*") + " " + host + "]") // the transform also covers requests without a route
	if got := b.applied([]*driver{edge, inner, plain}, "transform edge", "route web"); got != "1/1, 3/3" {
		t.Errorf("%s clients have it", got)
	}
	r.Route(t, "more", "more.example", "/", "web")
	b.publish()
	for _, d := range []*driver{edge, inner, plain} {
		d.expectAcked("host [" + hostName("more.example") + "]")
		d.nothing()
	}
	if stored(inner) != stored(plain) || stored(edge) == stored(plain) {
		t.Error("a policy for a gateway does not make its hosts differ from the others")
	}

	// A service that looks at requests comes later.
	r.Policy(t, testxds.ForGateway(&pb.Transform{ExtProc: &pb.ExtProc{Service: "guard"}}, "edge"))
	b.publish()
	edge.settle()
	r.Register(t, "guard", 9100)
	b.publish()
	edge.expectAcked("cluster [guard]")
	edge.settle()
	inner.nothing()

	op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(record.KindTransform, "", "", "edge"), 0, registry.Write{})
	r.Write(t, op, err)
	b.publish()
	edge.settle()
	if stored(edge) != stored(plain) {
		t.Error("without the policy the hosts are not those of other edges again")
	}
	others := b.pub.tenants["default"].kinds[envoyClients].groups[groupKey{ir.RoleEdge, "default"}]
	before := others.refs
	edge.disconnect()
	inner.disconnect()
	if others.refs != before-2 || len(b.pub.gateways) != 0 {
		t.Errorf("%d of %d clients and %d gateways are left", others.refs, before, len(b.pub.gateways))
	}
}
