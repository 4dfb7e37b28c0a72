package authn

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// The home makes every caller of the forwarder an operator, and also binds it to the role admin.
func TestPeerCallers_RestrictedToken(t *testing.T) {
	const home, forwarder, origin, tenant = 1, 2, 3, 1
	id := func(alias byte) string { return fmt.Sprintf("%x", [16]byte{alias}) }
	encoded := func(key record.Key, m proto.Message) *record.Record {
		value, _ := proto.Marshal(m)
		return &record.Record{Key: key, Value: value}
	}
	token, regions := &pb.SharedToken{Origin: id(origin), Accessor: "abc"}, []string{id(home), id(forwarder)}
	call := &federation.ForwardedCall{Origin: [16]byte{forwarder}, Principal: "ci", Tenant: tenant, Scope: &pb.ForwardedScope{Role: "operator", Token: token}}
	policy := rbac.Empty("dc1")
	policy.PutTenant(tenant, "shop")
	policy.SetRegions([]rbac.Region{{Alias: home, ID: id(home)}, {Alias: forwarder, ID: id(forwarder)}, {Alias: origin, ID: id(origin)}})
	policy.Put(encoded(rbac.Key(record.KindBinding, tenant, "peer"), &pb.Binding{Roles: []string{"admin"}, Subjects: PeerIdentity(call).GetSubjects()}))
	for name, m := range map[string]proto.Message{
		"token/ci":   &pb.StoredToken{Shared: token, Regions: regions},
		"binding/ci": &pb.Binding{Tenant: "shop", Name: "ci", Roles: []string{"editor"}, Regions: regions, Subjects: rbac.TokenIdentity("", "ci").GetSubjects()},
	} {
		policy.PutShared(encoded(record.Key{Tenant: tenant, Kind: record.KindAccessReplica, Scope: origin, Name: name}, m))
	}
	set := func(kind, name string, a *pb.LinkAccess) {
		policy = policy.Fork()
		policy.Put(encoded(rbac.Item{Tenant: tenant, Type: kind, Name: name}.Key(), &pb.StoredSharingSetting{Access: a}))
	}
	seen := policy
	peers := &PeerCallers{
		MapRole: func(*federation.ForwardedCall, access.Role) access.Role { return access.RoleOperator },
		Policy:  func() *rbac.Policy { return seen },
		CatchUp: func(context.Context) error { seen = policy; return nil },
	}
	want := func(verb access.Verb, allowed bool) {
		t.Helper()
		who, err := peers.Principal(t.Context(), call)
		got := who.Allows(access.Request{Verb: verb, Kind: record.KindConfig, Tenant: "shop", Namespace: "default", Name: "a"})
		if got != allowed || err != nil && !fault.Is(err, fault.Denied) {
			t.Errorf("%s: got %t and %v, want %t", verb, got, err, allowed)
		}
	}
	want(access.VerbPut, true)
	set(rbac.ItemLink, id(forwarder), &pb.LinkAccess{Accept: true})
	set(rbac.ItemLink, id(origin), &pb.LinkAccess{Accept: true, CeilingVerbs: []string{"get"}})
	want(access.VerbGet, true)
	want(access.VerbPut, false)
	set(rbac.ItemLink, id(origin), &pb.LinkAccess{})
	want(access.VerbGet, false)
	set(rbac.ItemLink, id(origin), &pb.LinkAccess{Accept: true})
	want(access.VerbPut, true)
	set(rbac.ItemRevocation, id(origin)+"/abc", nil)
	want(access.VerbGet, false)
	policy.Remove(rbac.Item{Tenant: tenant, Type: rbac.ItemLink, Name: id(origin)}.Key())
	want(access.VerbGet, false)
	token.Origin = id(home) // which has no such token any more
	want(access.VerbGet, false)
	call.Scope.Token = nil
	want(access.VerbPut, true)
}
