package visitor

import (
	"strings"
	"testing"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/registry/access"
)

func visit(to string, revisions bool) *Visit {
	g := &Guard{Region: to, View: func() *registry.View { return registry.Empty(to) }}
	return &Visit{Visitor: &core.Visitor{Region: "dc1"}, guard: g, revisions: revisions}
}

func TestMember(t *testing.T) {
	g := Guard{Nodes: func() []regioninfo.NodeStatus {
		return []regioninfo.NodeStatus{{Raft: "10.0.0.1:8300", GRPC: "0.0.0.0:8502", HTTP: "n1.example:8500"}}
	}}
	for list, want := range map[string]bool{"alias:8502,10.0.0.1:8502": true, "n1.example:8500": true, "10.0.0.1:8602": false, "10.1.0.1:8502": false} {
		if g.member(list) != want {
			t.Errorf("member(%q) is not %v", list, want)
		}
	}
}

func TestRemoved(t *testing.T) {
	g := Guard{Vacated: func() []string { return []string{"10.0.0.1:8300"} }}
	for list, want := range map[string]bool{"10.0.0.1:8502": true, "10.0.0.1:8602": false, "10.1.0.1:8502": false} {
		if g.removed(list, "10.0.0.2:8502") != want {
			t.Errorf("removed(%q) is not %v", list, want)
		}
	}
}

func TestPageTokensStayInTheirRegion(t *testing.T) {
	page := &pb.ListTenantsResponse{NextPageToken: "token"}
	visit("dc2", true).MarkResponse(page)
	next := &pb.ListTenantsRequest{PageToken: page.GetNextPageToken()}
	if err := visit("dc3", true).CheckRequest(next); !failover.Refused(err) {
		t.Errorf("a token of a third region: %v", err)
	}
	if err := visit("dc2", true).CheckRequest(next); err != nil || next.GetPageToken() != "token" {
		t.Errorf("a token of this region became %q: %v", next.GetPageToken(), err)
	}
	if err := visit("dc2", true).CheckRequest(next); !failover.Refused(err) {
		t.Errorf("a token of the client's region: %v", err)
	}
}

func TestSeenRevisionIsReplaced(t *testing.T) {
	for recent, want := range map[bool]uint64{true: 0, false: 1} {
		put := &pb.PutConfigRequest{Options: &pb.WriteOptions{SeenRevision: 500}}
		_ = visit("dc2", recent).CheckRequest(put) // it has no namespace
		if got := put.GetOptions().GetSeenRevision(); got != want {
			t.Errorf("recent %v: seen revision %d, want %d", recent, got, want)
		}
	}
}

func TestRegionalRequestsAreRefused(t *testing.T) {
	for _, request := range []any{
		&pb.TxnRequest{Compare: []*pb.Compare{{Name: "lock", Target: pb.Compare_TARGET_LOCK}}},
		&pb.GetResourceRequest{Kind: "secret", Name: "a"},
		&pb.DeleteResourceRequest{Kind: "binding", Name: "a"},
		&pb.ListServicesRequest{AllNamespaces: true},
		&pb.ListConfigsRequest{Revision: 3},
		&pb.WatchRequest{Kind: pb.Kind_KIND_SECRET},
	} {
		if err := visit("dc2", true).CheckRequest(request); !failover.Refused(err) || !strings.Contains(err.Error(), "cannot fail over") {
			t.Errorf("%T: %v", request, err)
		}
	}
	if err := visit("dc2", false).Explain(fault.New(fault.Unauthenticated, "unknown token")); !failover.Refused(err) {
		t.Errorf("rejected credentials: %v", err)
	}
}

func TestAnonymousCallerCannotTestAddresses(t *testing.T) {
	v, err := (&Guard{Region: "dc2"}).Begin("servers a:1 b:1", false, &access.Principal{})
	if err != nil || v.Verdict != failover.Own {
		t.Errorf("got %+v, %v", v, err)
	}
}
