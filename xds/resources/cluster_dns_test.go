package resources

import (
	"bytes"
	"net/netip"
	"testing"

	"supercluster/registry/plan"
	"supercluster/xds/ir"
)

func TestAssignments_OmitHostNames(t *testing.T) {
	named := plan.Endpoint{Host: "db.example", Addr: netip.AddrPortFrom(netip.Addr{}, 80), Region: "dc1", Zone: "a"}
	e := &ir.Endpoints{
		Name: "web.default", Draining: []plan.Endpoint{named},
		Tiers: []plan.Tier{{Localities: []plan.Locality{{Region: "dc1", Zone: "a", Endpoints: []plan.Endpoint{named, endpoint("10.0.0.1:80", 1, "a")}}}}},
	}
	for _, build := range []func(*ir.Endpoints) (*Resource, error){EnvoyEndpoints, GRPCEndpoints} {
		r, err := build(e)
		if err != nil || bytes.Contains(r.Message, []byte(named.Host)) || !bytes.Contains(r.Message, []byte("10.0.0.1")) {
			t.Errorf("%+v, %v", r, err)
		}
	}
}
