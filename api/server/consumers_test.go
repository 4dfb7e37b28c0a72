//go:build integration

package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/metadata"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// A follower gets the consumers of its tenant in parts, and is sent away by a node that has no leader.
func TestFollowConsumers(t *testing.T) {
	h, ctx := newHarness(t, func(c *Config) {
		c.Principal = func(ctx context.Context) (access.Principal, error) {
			if tenant := metadata.ValueFromIncomingContext(ctx, "tenant"); len(tenant) > 0 {
				return access.Principal{Name: "auth", Role: access.RoleAuthenticator, Tenant: tenant[0]}, nil
			}
			return authn.Dev()(ctx)
		}
	}), t.Context()
	for n := range consumersPerMessage + 1 {
		m := &pb.Consumer{Name: fmt.Sprint("c", n), Keys: []*pb.ConsumerKey{{Name: "k", Hash: registry.HashKey(fmt.Sprint(n))}}}
		if _, err := pb.NewResourceServiceClient(h.conn).PutResource(ctx, &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Consumer{Consumer: m}}}); err != nil {
			t.Fatal(err)
		}
	}
	var last pb.ConsumerService_FollowConsumersClient
	for tenant, want := range map[string][]string{"default": {"true 500 true", "false 1 false"}, "acme": {"true 0 false"}} {
		stream, err := pb.NewConsumerServiceClient(h.conn).FollowConsumers(metadata.AppendToOutgoingContext(ctx, "tenant", tenant), &pb.FollowConsumersRequest{Resume: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range want {
			m, err := stream.Recv()
			if got := fmt.Sprint(m.GetReplace(), len(m.GetConsumers()), m.GetMore()); got != part {
				t.Fatalf("%s: replace, consumers, more: %s, want %s (%v)", tenant, got, part, err)
			}
		}
		last = stream
	}
	h.region.leaderless.Store(int64(followLeaderless))
	if _, err := last.Recv(); !fault.Is(fromGRPC(err), fault.Unavailable) {
		t.Errorf("without a leader: %v", err)
	}
}

// An authenticator reaches six methods beyond those of every caller, and the writes of any kind.
// Their handlers then decide by the kind and the name.
func TestAuthorization_Authenticator(t *testing.T) {
	h := newMatrixHarness(t, access.RoleAuthenticator)
	for _, r := range h.s.declaredRows() {
		switch r.fullName {
		case pb.ConsumerService_FollowConsumers_FullMethodName, pb.RegistryService_RegisterInstance_FullMethodName, pb.RegistryService_DeregisterInstance_FullMethodName,
			pb.RegistryService_SetMaintenance_FullMethodName, pb.ProxyConsumerService_FollowProxyConsumers_FullMethodName:
		case pb.RegistryService_ListInstances_FullMethodName: // only for an instance that it may register
		case pb.ApplySetService_ListApplySet_FullMethodName, pb.ApplySetService_GetApplySet_FullMethodName: // see TestAuthorization_AuthenticatorAndSets
		default:
			anyKind := r.Kind == nil && (r.Class == core.ClassWrite || r.OrVerb == access.VerbPut)
			if got := h.tries(t, r.fullName); !r.Public && r.Kind != access.KindSelf && !anyKind && got != "deny" {
				t.Errorf("%s: %s", r.fullName, got)
			}
		}
	}
	served := newHarness(t, func(c *Config) { c.Principal = as(access.RoleAuthenticator) })
	if _, err := served.registry.SetMaintenance(t.Context(), &pb.SetMaintenanceRequest{Service: "web", Id: "a", Enable: true}); !fault.Is(fromGRPC(err), fault.Denied) {
		t.Errorf("maintenance of another service: %v", err)
	}
	_, err := served.registry.RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "web", Id: "a", Address: "127.0.0.1", Port: 80}})
	if !fault.Is(fromGRPC(err), fault.Denied) {
		t.Errorf("an instance of another service: %v", err)
	}
	_, err = pb.NewResourceServiceClient(served.conn).DeleteResource(t.Context(), &pb.DeleteResourceRequest{Kind: "service", Name: access.AuthService})
	_ = wantFault(t, err, fault.Denied, "")
}

// The role may delete its own instances, and so reaches the calls for sets. It can neither read nor change other members.
func TestAuthorization_AuthenticatorAndSets(t *testing.T) {
	var authenticator atomic.Bool
	h := newHarness(t, func(c *Config) {
		c.Principal = func(ctx context.Context) (access.Principal, error) {
			if authenticator.Load() {
				return as(access.RoleAuthenticator)(ctx)
			}
			return as(access.RoleOperator)(ctx)
		}
	})
	sets, ctx := pb.NewApplySetServiceClient(h.conn), t.Context()
	set, member := &pb.ApplySet{Name: "web"}, &pb.ApplySetMember{Kind: "instance", Name: "web/a"}
	started, err := sets.StartApplySet(ctx, &pb.StartApplySetRequest{Set: set})
	if err != nil {
		t.Fatal(err)
	}
	add := &pb.UpdateApplySetRequest{Set: set, Run: started.GetRun(), Action: pb.ApplySetAction_APPLY_SET_ACTION_CONFIRM, Members: []*pb.ApplySetMember{member}}
	if _, err := sets.UpdateApplySet(ctx, add); err != nil {
		t.Fatal(err)
	}
	authenticator.Store(true)
	_, err = sets.ListApplySet(ctx, &pb.ListApplySetRequest{Set: set})
	_ = wantFault(t, err, fault.Denied, "")
	_, err = sets.GetApplySet(ctx, &pb.GetApplySetRequest{Set: set, Member: member})
	_ = wantFault(t, err, fault.Denied, "")
	_, err = sets.StartApplySet(ctx, &pb.StartApplySetRequest{Set: set})
	_ = wantFault(t, err, fault.Denied, "")
	_, err = sets.UpdateApplySet(ctx, add)
	_ = wantFault(t, err, fault.Denied, "")
}
