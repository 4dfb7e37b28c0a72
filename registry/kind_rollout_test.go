package registry_test

import (
	"sync"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/testutil/memregion"
	"supercluster/region/record"
	"supercluster/registry"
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
		write := func(in *pb.Resource) {
			op, _, err := registry.PutResourceOp(s.View(), in, registry.Condition{}, registry.Write{})
			if err != nil {
				t.Fatal(err)
			}
			s.Do(op)
		}
		write(hashedBy("a", nil))
		write(hashedBy("b", &pb.Rollout{}))
		r := s.View().RunningRollouts()[0]
		late, err := registry.UpdateRolloutOp(s.View(), r, r.Ended(pb.RolloutState_ROLLOUT_STATE_PROMOTED, ""), registry.Write{})
		if err != nil {
			t.Fatal(err)
		}
		write(hashedBy("c", plan))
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
