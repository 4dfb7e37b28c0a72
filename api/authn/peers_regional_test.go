package authn

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

func TestPeerCallers_RegionalGrant(t *testing.T) {
	origin, accept := [16]byte{2}, &pb.LinkAccess{Accept: true}
	policy := rbac.Empty("dc1")
	policy.PutTenant(1, "shop")
	policy.SetRegions([]rbac.Region{{Alias: 2, ID: fmt.Sprintf("%x", origin)}})
	peers := &PeerCallers{MapRole: ForwardedUpTo(access.RoleOperator), Policy: func() *rbac.Policy { return policy }}
	for _, tt := range []struct {
		name, role string
		shared     []string
		link       *pb.LinkAccess
		get, put   bool
	}{
		{"an operator of a member", "operator", []string{"prod"}, accept, true, true},
		{"a lower ceiling", "operator", []string{"prod"}, &pb.LinkAccess{Accept: true, CeilingVerbs: []string{"get"}}, true, false},
		{"no shared access", "operator", []string{"prod"}, &pb.LinkAccess{}, false, false},
		{"another caller", "anonymous", []string{"prod"}, accept, false, false},
		{"a local namespace", "operator", []string{"other"}, accept, false, false},
		{"peered by hand", "operator", nil, accept, false, false},
	} {
		value, _ := proto.Marshal(&pb.StoredSharingSetting{Access: tt.link})
		policy = policy.Fork()
		policy.Put(&record.Record{Key: rbac.Item{Tenant: 1, Type: rbac.ItemLink, Name: fmt.Sprintf("%x", origin)}.Key(), Value: value})
		peers.Shared = func([16]byte, uint32) []string { return tt.shared }
		who, err := peers.Regional(&federation.ForwardedCall{Origin: origin, Principal: "ops", Tenant: 1, Scope: &pb.ForwardedScope{Role: tt.role, Namespace: "prod"}}, false)
		for verb, want := range map[access.Verb]bool{access.VerbGet: tt.get, access.VerbPut: tt.put} {
			if got := who.Allows(access.Request{Verb: verb, Kind: access.KindKV, Tenant: "shop", Namespace: "prod", Name: "a"}); got != want || (err == nil) != tt.link.GetAccept() {
				t.Errorf("%s: %s: got %t, %v", tt.name, verb, got, err)
			}
		}
	}
}

func TestPeerCallers_TenantPolicies(t *testing.T) {
	policy := rbac.Empty("dc1")
	policy.PutTenant(1, "shop")
	for _, tt := range []struct {
		role, shared, scope, namespace string
		want                           bool
	}{
		{"operator", "default", "", "", true},
		{"operator", "default", "", "private", false},
		{"operator", "default", "default", "", false},
		{"operator", "prod", "", "", false},
		{"reader", "default", "", "", false},
	} {
		peers := &PeerCallers{Shared: func([16]byte, uint32) []string { return []string{tt.shared} }}
		grant := peers.memberGrant(policy, &federation.ForwardedCall{Tenant: 1, Scope: &pb.ForwardedScope{Role: tt.role}})
		who := access.Principal{Tenant: "shop", Namespace: tt.scope}
		who.Rights = rightsWith(policy, &who, grant, nil)
		put := access.Request{Verb: access.VerbPut, Kind: record.KindFailover, Tenant: "shop", Namespace: tt.namespace, Name: "a"}
		if who.Allows(put) != tt.want {
			t.Errorf("want %+v", tt)
		}
	}
}
