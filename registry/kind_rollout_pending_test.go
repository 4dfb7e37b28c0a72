package registry_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

var webPolicy = registry.RefTo(record.KindResilience, "", "", "web")

// rolloutRig has a stable version of the policy web, and a pending one by ann.
type rolloutRig struct {
	*memregion.Region
	t               *testing.T
	before          *registry.View // the view without the pending version
	stable, pending uint64
}

func newRolloutRig(t *testing.T) *rolloutRig {
	g := &rolloutRig{Region: memregion.New(t), t: t}
	g.stable = g.put("stable", nil, 0)
	g.before = g.View()
	op := g.must(putOp(g.View(), hashedBy("ann", &pb.Rollout{}), registry.Condition{ExpectRevision: g.stable}))
	g.do(putOp(g.View(), registry.ResourceOf(record.KindConfig, &pb.Config{Name: "between"}), registry.Condition{}))
	g.pending = g.Do(op).Revision
	return g
}

func by(actor string) registry.Write {
	return registry.Write{Writer: record.Writer{Actor: actor, Message: "ticket 7", Time: 1}}
}

func putOp(v *registry.View, in *pb.Resource, c registry.Condition) (record.Op, error) {
	op, _, err := registry.PutResourceOp(v, in, c, by("ann"))
	return op, err
}

func (g *rolloutRig) must(op record.Op, err error) record.Op {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
	return op
}

func (g *rolloutRig) try(op record.Op, err error) error {
	if err != nil {
		return err
	}
	return registry.Outcome(op, g.Do(op))
}

func (g *rolloutRig) do(op record.Op, err error) uint64 {
	g.t.Helper()
	res := g.Do(g.must(op, err))
	g.must(op, registry.Outcome(op, res))
	return res.Revision
}

func (g *rolloutRig) put(header string, plan *pb.Rollout, expect uint64) uint64 {
	g.t.Helper()
	return g.do(putOp(g.View(), hashedBy(header, plan), registry.Condition{ExpectRevision: expect}))
}

func (g *rolloutRig) control(action pb.RolloutAction, expect uint64, actor string) (record.Op, error) {
	return registry.ControlRolloutOp(g.View(), webPolicy, action, expect, by(actor))
}

func (g *rolloutRig) step() {
	g.t.Helper()
	r, _ := g.View().Rollout(webPolicy)
	next := r.Ended(pb.RolloutState_ROLLOUT_STATE_RUNNING, "")
	next.Step++
	g.do(registry.UpdateRolloutOp(g.View(), r, next, by("ann")))
}

func TestRollout_SecondWriteIsAConflict(t *testing.T) {
	type write func(v *registry.View, expect uint64) (record.Op, error)
	put := func(in *pb.Resource, atOnce bool) write {
		return func(v *registry.View, expect uint64) (record.Op, error) {
			return putOp(v, in, registry.Condition{ExpectRevision: expect, AtOnce: atOnce})
		}
	}
	apply := func(target *pb.Target, plan *pb.Rollout) write {
		return func(v *registry.View, _ uint64) (record.Op, error) {
			m := hashedBy("bob", plan).GetResilience()
			m.Target = target
			op, _, err := registry.PutItemsOp(v, []registry.Item{{Ref: webPolicy, Message: m}}, false, by("bob"))
			return op, err
		}
	}
	for name, tt := range map[string]struct {
		write                  write
		conditional, overrides bool
	}{
		"another rollout":    {put(hashedBy("bob", &pb.Rollout{}), false), true, false},
		"no rollout":         {put(hashedBy("bob", nil), false), true, false},
		"the stable version": {put(hashedBy("stable", &pb.Rollout{}), false), true, false},
		"at once":            {put(hashedBy("bob", nil), true), true, true},
		"apply":              {write: apply(&pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, &pb.Rollout{})},
		"another target":     {write: apply(&pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, nil)},
		"delete": {func(v *registry.View, expect uint64) (record.Op, error) {
			return registry.DeleteResourceOp(v, webPolicy, expect, by("bob"))
		}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRolloutRig(t)
			g.step()
			for _, expect := range []uint64{g.stable, 0} {
				if expect == 0 && tt.overrides {
					g.must(tt.write(g.View(), 0))
					continue
				}
				e, _ := fault.As(g.try(tt.write(g.View(), expect)))
				want := fmt.Sprintf(`revision %d by ann ("ticket 7")`, g.pending)
				if e == nil || e.Kind != fault.Conflict || e.Revision != g.pending || !strings.Contains(e.Message, want) {
					t.Fatalf("expecting revision %d: got %v, want a conflict with %s", expect, e, want)
				}
				if g.try(tt.write(g.before, expect)) == nil {
					t.Fatalf("expecting revision %d: a node that had not seen the rollout discarded it", expect)
				}
			}
			if tt.conditional {
				g.do(tt.write(g.View(), g.pending))
				return
			}
			g.do(g.control(pb.RolloutAction_ROLLOUT_ACTION_STOP, 0, "bob"))
			g.do(tt.write(g.View(), 0))
		})
	}
}

func TestRollout_ControlNamesTheVersion(t *testing.T) {
	const promote = pb.RolloutAction_ROLLOUT_ACTION_PROMOTE
	g := newRolloutRig(t)
	late := g.must(g.control(promote, g.pending, "bob"))
	newer := g.put("newer", &pb.Rollout{}, g.pending)
	if err := g.try(late, nil); !fault.Is(err, fault.Conflict) {
		t.Errorf("a promotion from an old view: got %v, want a conflict", err)
	}
	for action := range pb.RolloutAction_name {
		if err := g.try(g.control(pb.RolloutAction(action), g.pending, "ann")); !fault.Is(err, fault.Conflict) {
			t.Errorf("%v of the replaced version: got %v, want a conflict", pb.RolloutAction(action), err)
		}
	}
	if err := g.try(g.control(promote, 0, "bob")); !fault.Is(err, fault.Invalid) {
		t.Errorf("a promotion of an unnamed version by another user: got %v", err)
	}
	g.must(g.control(promote, 0, "ann"))
	g.step()
	g.do(g.control(pb.RolloutAction_ROLLOUT_ACTION_STOP, newer, "bob"))
	g.do(g.control(pb.RolloutAction_ROLLOUT_ACTION_RETRY, newer, "bob"))
	g.do(g.control(promote, newer, "bob"))
}

func TestRollout_HistoryKeepsEveryCandidate(t *testing.T) {
	g := newRolloutRig(t)
	g.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.LevelSafeDefaults}}, nil)
	g.step()
	stopped := g.put("stopped", &pb.Rollout{}, g.pending)
	for _, action := range []pb.RolloutAction{
		pb.RolloutAction_ROLLOUT_ACTION_STOP, pb.RolloutAction_ROLLOUT_ACTION_RETRY, pb.RolloutAction_ROLLOUT_ACTION_STOP,
		pb.RolloutAction_ROLLOUT_ACTION_DISCARD,
	} {
		g.do(g.control(action, stopped, "bob"))
	}
	g.put("promoted", &pb.Rollout{}, 0)
	promoted := g.do(g.control(pb.RolloutAction_ROLLOUT_ACTION_PROMOTE, 0, "ann"))
	pending := g.put("pending", &pb.Rollout{}, 0)
	g.do(record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: pending}}, nil)
	g.do(record.Op{Type: record.OpPurge, Purge: &record.Purge{Shard: record.ShardData, Changes: 1000}}, nil)

	key, err := registry.ResourceKey(g.View(), webPolicy)
	g.must(record.Op{}, err)
	history := func(k record.Key) []record.Record {
		all, _, err := g.History(t.Context(), k, 0)
		g.must(record.Op{}, err)
		return all
	}
	rollout, _ := registry.RolloutKeyOf(key)
	versions, err := registry.Versions(key, history(key), history(rollout))
	g.must(record.Op{}, err)
	var got []string
	for _, v := range versions {
		r, err := registry.ResourceAnswer(nil, webPolicy.NamespaceKey, nil, &v.Record)
		g.must(record.Op{}, err)
		got = append(got, fmt.Sprint(v.ModifyRevision, " ", r.GetResilience().GetBalance().GetHash().GetHeader(), " ", v.Candidate))
	}
	want := []string{
		fmt.Sprint(pending, " pending CANDIDATE_STATE_PENDING"), fmt.Sprint(promoted, " promoted <nil>"),
		fmt.Sprint(stopped, " stopped CANDIDATE_STATE_STOPPED"), fmt.Sprint(g.pending, " ann CANDIDATE_STATE_DISCARDED"),
		fmt.Sprint(g.stable, " stable <nil>"),
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
