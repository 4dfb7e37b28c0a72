//go:build integration

package server

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/memregion"
)

// A token of the home keeps its roles when a region that it names forwards its call.
func TestForward_SharedToken(t *testing.T) {
	r, homeID := newHomeAndOrigin(t), registry.RegionRecordKey([16]byte{2}).Name
	propose := func(op record.Op, err error) {
		t.Helper()
		if err == nil {
			_, err = r.home.region.Propose(t.Context(), op)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	propose(memregion.PutRegionOp(&pb.Region{Id: homeID, Name: "dc2"}, 1))
	propose(memregion.PutRegionOp(&pb.Region{Id: dc1ID, Name: "dc1"}, 2))
	r.putAtHome(t, "{'binding': {'name': 'ci', 'roles': ['editor'], 'subjects': [{'token': 'ci'}]}}")
	tokens := pb.NewRBACServiceClient(r.home.conn)
	created, err := tokens.CreateToken(t.Context(), &pb.CreateTokenRequest{Name: "ci", Regions: []string{dc1ID}})
	if err != nil {
		t.Fatal(err)
	}
	shared, local := boundTo(access.BuiltInRules("editor")), boundTo(access.BuiltInRules("editor"))
	shared.Identity.Shared = &pb.SharedToken{Origin: homeID, Accessor: created.GetToken().GetAccessor()}
	want := func(who *access.Principal, allowed bool) {
		t.Helper()
		if sent, err := r.forwarded(t, who, "ConfigService/PutConfig", putWebConfig); sent == nil || allowed && err != nil || !allowed && !fault.Is(err, fault.Denied) {
			t.Fatalf("got %v, want allowed=%t", err, allowed)
		}
	}
	want(shared, false)
	propose(rbac.AcceptSharedOp([16]byte{1}, [16]byte{1}, 1, record.Writer{}), nil)
	want(shared, true)
	want(local, false)
	if _, err := tokens.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "ci"}); err != nil {
		t.Fatal(err)
	}
	want(shared, false)
}
