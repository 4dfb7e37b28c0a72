package federation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
)

var denyRule = placed(record.KindIntention, "db")

// withRecovery runs fn with three regions at the current feature level, which authorize each other's
// adoptions. The first is the home of a config entry and an intention.
func withRecovery(t *testing.T, fn func(t *testing.T, w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		w.operator = func(*ForwardedCall) bool { return true }
		a, b, c := w.three()
		for _, s := range w.regions {
			s.reachCurrentLevel()
		}
		a.put(config("app/a"), "first")
		a.put(denyRule, "deny")
		w.converge(15 * time.Second)
		fn(t, w, a, b, c)
	})
}

func (s *site) reachCurrentLevel() {
	s.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}})
}

// restoreReason returns a reason in the form that region.RestoreBackup gives it.
func restoreReason(backup state.Reader) string {
	at, _ := state.PositionsOf(backup)
	return fmt.Sprintf("restored from a backup of today, revision %d", at.Data)
}

// startsFromBackup restarts a region as `backup restore` does, cut off from the others.
func (s *site) startsFromBackup(backup *state.Memory) {
	s.w.t.Helper()
	rows, restore := backup.Snapshot(), state.Restore{Reason: restoreReason(backup), At: time.Now().UnixNano()}
	row, _, err := rows.Get(record.FederationKey())
	if err == nil {
		row, _, err = restore.Row(record.FederationKey(), row)
	}
	if err != nil || rows.Set(record.FederationKey(), row) != nil {
		s.w.t.Fatal("cannot restore: ", err)
	}
	s.comesBack(rows)
	s.awaitsStart()
}

// startsEmpty restarts a region with only its identity, cut off from the others.
func (s *site) startsEmpty() {
	s.comesBack(state.NewMemory())
	s.do(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: s.id, Name: s.name}})
	s.reachCurrentLevel()
	s.awaitsStart()
}

func (s *site) awaitsStart() { time.Sleep(time.Second) } // virtual

func (s *site) rejoins(o *site) {
	s.w.t.Helper()
	operator := record.Writer{Actor: "ada", Time: time.Now().UnixNano()}
	invitation, err := o.fed().Admin().Invite(s.w.t.Context(), 0, operator)
	if err == nil {
		_, err = s.fed().Admin().Accept(s.w.t.Context(), invitation, operator)
	}
	if err != nil {
		s.w.t.Fatal(err)
	}
}

func (s *site) finishesHealing() {
	s.w.t.Helper()
	if !wait.Until(2*time.Minute, 100*time.Millisecond, func() bool { return s.status().GetIncarnation() >= 2 && s.status().GetFence() == pb.Fence_FENCE_NONE }) {
		s.w.t.Fatalf("%s has not healed: %v, %v", s.name, s.status().GetFence(), s.status().GetRecovery())
	}
}

// staysFenced waits past every timeout, and checks that the region is fenced and says why.
func (s *site) staysFenced(why string) *pb.Recovery {
	s.w.t.Helper()
	time.Sleep(100 * time.Second) // virtual
	st := s.status()
	if st.GetFence() != pb.Fence_FENCE_HEALING || !slices.ContainsFunc(st.GetProblems(), func(p *pb.FederationProblem) bool {
		return p.GetCode() == "recovery-blocked" && strings.Contains(p.GetSummary(), why) && p.GetCommand() != ""
	}) {
		s.w.t.Fatalf("%s has the fence %v and the problems %v, want %q", s.name, st.GetFence(), st.GetProblems(), why)
	}
	return st.GetRecovery()
}

func (s *site) acceptsLoss() {
	s.w.t.Helper()
	if _, err := s.fed().Admin().Unfence(s.w.t.Context(), record.Writer{Actor: "ada"}); err != nil {
		s.w.t.Fatal(err)
	}
}

// listsSuperseded checks the superseded records, as sorted NAME=VALUE pairs.
func (s *site) listsSuperseded(want ...string) {
	s.w.t.Helper()
	all, _, err := s.fed().Adopter().Superseded(defaultSpace, "", 0, false)
	var got []string
	for _, one := range all {
		got = append(got, fmt.Sprintf("%s=%s", one.Kept.Key.Name, one.Kept.Value))
	}
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		s.w.t.Errorf("%s lists %q as superseded, want %q (%v)", s.name, got, want, err)
	}
}

func (w *world) allShow(k record.Key, value string, some ...*site) {
	w.t.Helper()
	for _, s := range some {
		w.until(time.Minute, fmt.Sprintf("%s shows %s=%s", s.name, k.Name, value), func() bool {
			got, _ := s.of(s, k)
			return got == value
		})
	}
}

// createsShop creates a tenant with a federated namespace, and returns the key of an entry in it.
func (s *site) createsShop(uid [16]byte) record.Key {
	tenant := s.do(record.Op{Type: record.OpCreateTenant, Tenancy: &record.Tenancy{Tenant: "shop", UID: uid}}).ID
	namespace := s.do(record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: "shop", Namespace: "prod"}}).ID
	value, _ := local.Encode(&pb.Placement{Namespace: "prod", Home: fmt.Sprintf("%x", s.id)})
	s.do(record.Op{Type: record.OpPlace, Place: &record.Place{Tenant: tenant, Namespace: namespace, UID: uid, Name: "prod", Home: s.id, Value: value}})
	return record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindConfig, Name: "price"}
}

func (s *twin) eventsOf(k record.Key) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events[k]
}

// The copies of a region that heals can match their sources while its own records are missing.
func TestRebuilt_DoesNotVerifyWhileItHeals(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		a.startsEmpty()
		w.heal(a, b)
		a.rejoins(b)
		w.until(time.Minute, "alpha waits for gamma", func() bool { return len(a.status().GetRecovery().GetObstacles()) > 0 })
		v, err := a.fed().Admin().Verify(t.Context(), 0)
		if err != nil || v.GetEqual() || !slices.ContainsFunc(v.GetResults(), func(r *pb.VerifyResult) bool {
			return r.GetRegion() == a.name && strings.Contains(r.GetProblem(), "still recovering")
		}) {
			t.Errorf("got %v, %v", v, err)
		}
	})
}

func TestAdopt_FormerHomeFollowsTheChain(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		w.isolate(a, true)
		b.adopts(b, time.Minute, "")
		b.put(config("app/a"), "of beta")
		w.allShow(config("app/a"), "of beta", c)
		order := adoption.Order{Space: defaultSpace, Home: c.id, Force: true, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "ada"}}
		if _, err := c.fed().Adopter().Adopt(t.Context(), order); err != nil {
			t.Fatal(err)
		}
		c.put(config("app/a"), "of gamma")
		w.allShow(config("app/a"), "of gamma", b)
		w.isolate(a, false)
		w.allShow(config("app/a"), "of gamma", a)
		if _, err := a.store.apply(writing(putOf(config("app/a"), "x"))); !fault.Is(err, fault.NotHome) {
			t.Errorf("the first home accepted a write: %v", err)
		}
	})
}
