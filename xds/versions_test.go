package xds

import (
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func envoyNode(minor uint32) *corev3.Node {
	n := testxds.Node(ir.RoleEdge)
	n.UserAgentName = "envoy"
	n.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{
		Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: minor},
	}}
	return n
}

// The missing features follow each version of a listener with the same bytes, also in a table that
// shares it.
func TestCache_UpdatesMissingFeatures(t *testing.T) {
	c, own, sharing := newCache(), newTenantResources(envoyClients), newTenantResources(envoyClients)
	for _, want := range []resources.Features{0, resources.FeatureHTTP3Clients, resources.FeatureLogText, 0} {
		c.publish(own, batch{puts: []put{{typ: resources.Listener, res: &resources.Resource{Name: "web", Version: 1, Missing: want}}}})
		c.publish(sharing, batch{shared: []shared{{resources.Listener, "web", own}}})
		for _, tr := range []*tenantResources{own, sharing} {
			if got := tr.tables[resources.Listener].entries["web"].res.missing; got != want {
				t.Errorf("missing features %b, want %b", got, want)
			}
		}
	}
}

// An unsupported Envoy is told apart, and gets no protected route.
func TestUnsupportedEnvoy(t *testing.T) {
	r := shop(t)
	r.GuardRoutes(t, map[string]*pb.Access{"admin": {Allow: []*pb.AccessRule{{Methods: []string{"GET"}}}}})
	b := newBench(t, r)
	vs := newVariants(b.pub)
	vs.apply(r.View(), r.TakeChanges())
	b.attach = vs.attach
	d := b.connectNode(envoyNode(37), true)
	defer d.disconnect()
	for _, typ := range []resources.Type{cds, lds, vhs} {
		d.send(typ)
	}
	d.send(rds, add(edgeRoutes))
	d.settle()
	closed := 0
	for _, route := range d.hosts[edgeRoutes+"/shop.example"].GetRoutes() {
		if route.GetName() == "admin" {
			if closed++; route.GetDirectResponse().GetStatus() != 503 {
				t.Errorf("the protected route is %v", route)
			}
		}
	}
	said := strings.Join(newNeeds(r.View(), time.Now()).warnings(d.s), "\n")
	if closed == 0 || !strings.Contains(said, "Envoy 1.37.0 is not supported") || !strings.Contains(said, "access admin: ") {
		t.Errorf("%d routes are closed, and the status is %q", closed, said)
	}
}
