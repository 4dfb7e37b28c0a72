package xds

import (
	"log/slog"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Proxies keep the last version of a host that cannot be built, which may lack its protection.
func TestHosts_OneThatCannotBeBuiltFailsClosed(t *testing.T) {
	w, err := resources.Dialect{}.HostWriter(ir.RoleEdge, "default")
	if err != nil {
		t.Fatal(err)
	}
	for name, policies := range map[string]ir.Policies{"none": {}, "access": {Access: &pb.AccessLevels{}}, "waf": {WAF: &pb.Waf{}}} {
		p, b := &publisher{log: slog.New(slog.DiscardHandler), stats: &stats{}}, &batch{}
		p.hosts(b, func(string) bool { return true }, w, nil, []string{"shop"}, func(string) (ir.Host, bool) {
			return ir.Host{Name: "shop", Domains: []string{"shop"}, Routes: []ir.Route{{Name: "not UTF-8: \xff", Policies: policies}}}, true
		})
		if name == "none" {
			if len(b.puts)+len(b.drops) > 0 {
				t.Errorf("a host without protection was replaced: %+v", b)
			}
			continue
		}
		var sent discoveryv3.DiscoveryResponse
		var host routev3.VirtualHost
		if len(b.puts) != 1 || proto.Unmarshal(b.puts[0].res.SotW, &sent) != nil || sent.GetResources()[0].UnmarshalTo(&host) != nil {
			t.Fatalf("%s: got %+v", name, b)
		}
		if routes := host.GetRoutes(); len(routes) != 1 || routes[0].GetDirectResponse().GetStatus() != 503 || routes[0].GetMatch().GetPrefix() != "/" {
			t.Errorf("%s: got the routes %v", name, routes)
		}
	}
}
