package registry_test

import (
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

func hashedBy(header string, plan *pb.Rollout) *pb.Resource {
	return registry.ResourceOf(record.KindResilience, &pb.Resilience{
		Name: "web", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Balance: &pb.Balance{Hash: &pb.Hash{Header: header}}, Rollout: plan,
	})
}

// A decision that was made before a user's write must not undo that.
func TestRollout_LateDecisionIsRefused(t *testing.T) {
	for _, plan := range []*pb.Rollout{nil, {}} {
		s := memregion.New(t)
		write := func(in *pb.Resource, expect uint64) {
			op, _, err := registry.PutResourceOp(s.View(), in, registry.Condition{ExpectRevision: expect}, registry.Write{})
			if err != nil {
				t.Fatal(err)
			}
			s.Do(op)
		}
		write(hashedBy("a", nil), 0)
		write(hashedBy("b", &pb.Rollout{}), 0)
		r := s.View().RunningRollouts()[0]
		late, err := registry.UpdateRolloutOp(s.View(), r, r.Ended(pb.RolloutState_ROLLOUT_STATE_PROMOTED, ""), registry.Write{})
		if err != nil {
			t.Fatal(err)
		}
		write(hashedBy("c", plan), r.Revision())
		if err := registry.Outcome(late, s.Do(late)); !fault.Is(err, fault.Conflict) {
			t.Errorf("got %v, want a conflict", err)
		}
	}
}

// A preview shows the policy as promoted. Several start from the same view, which the race detector checks.
func TestWith_ShowsAPolicyWithRollout(t *testing.T) {
	v := memregion.New(t).View()
	var previews sync.WaitGroup
	for range 4 {
		previews.Go(func() {
			next, _, err := v.With([]*pb.Resource{hashedBy("a", &pb.Rollout{})})
			if err != nil || next.WrittenAt(registry.RefTo(record.KindResilience, "", "", "web")) == 0 {
				t.Errorf("the preview lacks the policy (%v)", err)
			}
		})
	}
	previews.Wait()
}

func TestProxyKey_NeverChanges(t *testing.T) {
	if got := registry.ProxyKey(registry.NamespaceOf("", ""), "edge-1"); got != 0x799d910b1ab91f2e {
		t.Errorf("got %#x", got)
	}
}

func TestRollout_NewTargetsAreProtectedAtOnce(t *testing.T) {
	const route, service, namespace = pb.TargetKind_TARGET_KIND_ROUTE, pb.TargetKind_TARGET_KIND_SERVICE, pb.TargetKind_TARGET_KIND_NAMESPACE
	item := func(kind record.Kind, name string, m proto.Message) registry.Item {
		return registry.Item{Ref: registry.RefTo(kind, "", "", name), Message: m}
	}
	shop := item(record.KindRoute, "shop", &pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Service: "web"})
	web := item(record.KindService, "web", &pb.Service{Name: "web"})
	for name, tt := range map[string]struct {
		target       *pb.Target
		before, with []registry.Item
		rolls        bool
	}{
		"a new route":                  {target: &pb.Target{Kind: route, Name: "shop"}, with: []registry.Item{shop}},
		"a later route":                {target: &pb.Target{Kind: route, Name: "shop"}},
		"an existing route":            {&pb.Target{Kind: route, Name: "shop"}, []registry.Item{shop}, []registry.Item{shop}, true},
		"the first route to a service": {&pb.Target{Kind: service, Name: "web"}, []registry.Item{web}, []registry.Item{shop}, false},
		"an existing service":          {&pb.Target{Kind: service, Name: "web"}, []registry.Item{web}, nil, true},
		"a service with a route":       {&pb.Target{Kind: service, Name: "web"}, []registry.Item{shop}, []registry.Item{shop}, true},
		"a namespace's first route":    {target: &pb.Target{Kind: namespace}, with: []registry.Item{shop}},
		"a namespace with a route":     {&pb.Target{Kind: namespace}, []registry.Item{shop}, []registry.Item{shop}, true},
	} {
		s := memregion.New(t)
		apply := func(items []registry.Item) bool {
			op, rolling, err := registry.PutItemsOp(s.View(), items, false, registry.Write{})
			if err == nil {
				err = registry.Outcome(op, s.Do(op))
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return len(rolling) > 0
		}
		if tt.before != nil {
			apply(tt.before)
		}
		allow := []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}
		guard := item(record.KindAccess, "inside", &pb.Access{Name: "inside", Target: tt.target, Allow: allow, Rollout: &pb.Rollout{}})
		rolls := apply(append(tt.with, guard))
		r, ok := s.View().Rollout(guard.Ref)
		if stored := s.View().WrittenAt(guard.Ref) != 0; rolls != tt.rolls || stored == tt.rolls || !ok || r.Promoted() == tt.rolls {
			t.Errorf("%s: rolls out: %t, stored: %t, rollout: %v", name, rolls, stored, r)
		}
	}
}
