package federation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/internal/testutil/bubble"
	"supercluster/internal/testutil/wait"
	"supercluster/region/record"
	"supercluster/region/state"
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
	all, _, err := s.fed().Adopter().Superseded(defaultSpace, "")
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

func TestRebuilt_TakesEverythingBack(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		price := a.createsShop([16]byte{7})
		a.put(price, "9")
		for _, s := range w.regions {
			s.place("beta/", b)
		}
		b.put(config("beta/x"), "of beta")
		if _, err := a.fed().Admin().Rename(t.Context(), "west", record.Writer{}); err != nil {
			t.Fatal(err)
		}
		w.converge(15 * time.Second)
		events := b.store.eventsOf(denyRule)
		a.startsEmpty()
		w.isolate(a, false)
		a.rejoins(b)
		a.finishesHealing()
		w.converge(time.Minute)
		w.allShow(config("app/a"), "first", a, b, c)
		w.allShow(denyRule, "deny", a, b, c)
		w.allShow(price, "9", a)
		w.allShow(config("beta/x"), "of beta", a)
		if n := b.store.eventsOf(denyRule) - events; n > 1 {
			t.Errorf("the intention changed %d times in beta, so it was missing in between", n)
		}
		if st := a.status(); st.GetRegion().GetName() != "west" || len(st.GetPeers()) != 2 || st.GetIncarnation() != 2 {
			t.Errorf("status %v", st)
		}
		b.listsSuperseded()
	})
}

func (s *twin) eventsOf(k record.Key) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events[k]
}

func TestRebuilt_WaitsForThePeerThatItForgot(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, b, c *site) {
		w.isolate(b, true)
		a.put(config("app/a"), "only in gamma")
		w.allShow(config("app/a"), "only in gamma", c)
		a.startsEmpty()
		w.heal(a, b)
		a.rejoins(b)
		a.staysFenced("gamma has not responded")
		w.heal(a, c)
		a.finishesHealing()
		w.allShow(config("app/a"), "only in gamma", a, b, c)
	})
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

func TestRebuilt_KeepsWritesFromBeforeItJoined(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, b, c *site) {
		a.startsEmpty()
		a.put(config("app/a"), "rewritten")
		a.put(config("app/new"), "new")
		a.comesBack(a.store.pin()) // a restart
		w.isolate(a, false)
		a.rejoins(b)
		a.finishesHealing()
		w.allShow(config("app/a"), "rewritten", a, b, c)
		w.allShow(config("app/new"), "new", a, b, c)
		w.allShow(denyRule, "deny", a, b, c)
		a.listsSuperseded("app/a=first")
	})
}

func TestRebuilt_TenantNameIsTaken(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		a.put(a.createsShop([16]byte{7}), "9")
		time.Sleep(time.Second) // virtual: the tenant's name is published
		w.converge(15 * time.Second)
		a.startsEmpty()
		a.do(record.Op{Type: record.OpCreateTenant, Tenancy: &record.Tenancy{Tenant: "shop", UID: [16]byte{8}}})
		w.isolate(a, false)
		a.rejoins(b)
		if r := a.staysFenced(`earlier tenant "shop"`); r.GetUnrecovered() != 1 || r.GetRestored() != 2 {
			t.Errorf("recovery %v", r)
		}
		a.do(record.Op{Type: record.OpDeleteTenant, Tenancy: &record.Tenancy{Tenant: "shop"}})
		a.finishesHealing()
		if h := a.status().GetHealing(); h.GetRestored() != 3 {
			t.Errorf("report %v", h)
		}
	})
}

func TestRestored_WaitsForItsPeers(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		revoked := placed(record.KindConsumer, "revoked")
		a.put(revoked, "key")
		backup := a.store.pin()
		a.put(config("app/a"), "middle")
		w.converge(15 * time.Second)
		w.isolate(b, true)
		a.put(config("app/a"), "later")
		a.put(instance("web/1"), "lost")
		a.delete(revoked)
		w.converge(15*time.Second, a, c)
		a.startsFromBackup(backup)
		a.staysFenced("beta has not responded")
		a.put(instance("web/1"), "registered")
		if _, err := a.store.apply(writing(putOf(config("app/b"), "x"))); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a fenced region accepted a config entry: %v", err)
		}
		w.heal(a, b)
		a.staysFenced("gamma has not responded")
		a.comesBack(a.store.pin()) // a restart must not forget which records are newer
		w.isolate(a, false)
		a.finishesHealing()
		a.delete(denyRule) // before the peers have the new incarnation, and yet no loss
		w.converge(time.Minute)
		w.allShow(config("app/a"), "later", a, b, c)
		w.allShow(revoked, "", a, b, c)
		w.allShow(denyRule, "", a, b, c)
		if !c.has(a, instance("web/1"), "registered") {
			t.Error("healing overwrote a registration")
		}
		b.listsSuperseded()
		c.listsSuperseded()
	})
}

func TestRestored_AcceptedLossStaysListed(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		backup, lateRule := a.store.pin(), placed(record.KindIntention, "pay")
		a.startsFromBackup(backup) // the peers get to know an incarnation that the backup lacks
		w.isolate(a, false)
		a.finishesHealing()
		a.put(config("app/a"), "later")
		a.put(lateRule, "deny")
		w.converge(time.Minute)
		a.startsFromBackup(backup)
		a.staysFenced("has not responded")
		a.acceptsLoss()
		w.isolate(a, false)
		w.converge(time.Minute)
		time.Sleep(30 * time.Second) // virtual: nothing cleans up too much
		w.allShow(config("app/a"), "first", a, b, c)
		w.allShow(lateRule, "deny", b, c)
		b.listsSuperseded("app/a=later", "pay=deny")
		if problems := fmt.Sprint(b.status().GetProblems()); !strings.Contains(problems, "federation superseded --tenant default -n default") {
			t.Errorf("problems %s", problems)
		}
		a.put(lateRule, "deny")
		w.converge(time.Minute)
		b.listsSuperseded("app/a=later")
		if _, err := b.fed().Adopter().Discard(t.Context(), defaultSpace, "", record.Writer{}); err != nil {
			t.Fatal(err)
		}
		b.listsSuperseded()
		c.listsSuperseded("app/a=later")
	})
}

func TestRestored_RemembersItsAdoption(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		a.put(config("app/gone"), "x")
		w.converge(15 * time.Second)
		backup := b.store.pin()
		w.isolate(a, true)
		b.adopts(b, time.Minute, "")
		b.put(config("app/a"), "later")
		b.delete(config("app/gone"))
		w.allShow(config("app/gone"), "", c)
		before := b.config()
		b.startsFromBackup(backup)
		w.heal(b, c)
		b.staysFenced("alpha has not responded")
		if got := b.config(); !maps.Equal(got, before) {
			t.Errorf("beta owns %v, want %v", got, before)
		}
		b.acceptsLoss()
		w.converge(time.Minute, b, c)
		w.allShow(config("app/a"), "later", b, c)
		w.allShow(denyRule, "deny", b, c)
		c.listsSuperseded()
	})
}

func TestRestored_RemovedPeerStaysOut(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		backup := a.store.pin()
		if err := a.fed().Admin().RemovePeer(t.Context(), "gamma", record.Writer{Actor: "ada"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // virtual
		a.startsFromBackup(backup)
		w.isolate(a, false)
		a.finishesHealing()
		a.put(config("app/a"), "private")
		w.allShow(config("app/a"), "private", b)
		time.Sleep(30 * time.Second) // virtual
		if peers := a.status().GetPeers(); len(peers) != 1 || c.has(a, config("app/a"), "private") {
			t.Errorf("the removed region is back: %v", peers)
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

func TestAdopt_ThirdRegionKeepsWhatTheAdopterLacked(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, b, c *site) {
		lateRule := placed(record.KindIntention, "pay")
		w.isolate(b, true)
		a.put(config("app/a"), "later")
		a.put(lateRule, "deny")
		w.allShow(lateRule, "deny", c)
		w.isolate(a, true)
		b.adopts(b, time.Minute, "")
		b.delete(denyRule)
		w.heal(b, c)
		w.allShow(config("app/a"), "first", c)
		time.Sleep(30 * time.Second) // virtual: nothing cleans up too much
		w.allShow(lateRule, "deny", c)
		c.listsSuperseded("app/a=later", "pay=deny")
	})
}

func TestAdopt_FormerHomeKeepsItsLatePolicies(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		lateRule := placed(record.KindIntention, "pay")
		w.isolate(a, true)
		a.put(lateRule, "deny")
		b.adopts(b, time.Minute, "")
		b.delete(denyRule)
		w.isolate(a, false)
		w.allShow(denyRule, "", a)
		w.allShow(lateRule, "deny", a)
		a.listsSuperseded("db=deny", "pay=deny")
		if n, err := a.fed().Adopter().Discard(t.Context(), defaultSpace, "", record.Writer{}); n != 2 || err != nil {
			t.Fatalf("discarded %d: %v", n, err)
		}
		w.allShow(lateRule, "", a)
	})
}

func TestRestored_NeverRepeatsAnIncarnation(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, _, _ *site) {
		backup := a.store.pin()
		a.refusing(func(op *record.Op) error {
			if op.Type == record.OpMint {
				w.isolate(a, true) // no peer imports the new incarnation
			}
			return nil
		})
		for _, want := range []uint64{2, 3} {
			a.startsFromBackup(backup)
			w.isolate(a, false)
			a.finishesHealing()
			if got := a.status().GetIncarnation(); got != want {
				t.Errorf("incarnation %d, want %d", got, want)
			}
		}
	})
}

func TestRestored_OlderCopyOfAnOverlappingChannel(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, b, c *site) {
		a.offers(0, "second", "app/", "gamma")
		w.converge(15 * time.Second)
		backup := a.store.pin()
		a.put(config("app/a"), "middle")
		w.converge(15 * time.Second)
		w.isolate(c, true)
		a.put(config("app/a"), "later")
		a.put(config("app/b"), "later")
		w.converge(15*time.Second, a, b)
		a.startsFromBackup(backup)
		w.isolate(a, false)
		a.finishesHealing()
		w.allShow(config("app/a"), "later", a, b, c)
		w.allShow(config("app/b"), "later", a, b, c)
	})
}

func TestRestored_NewerBackupAfterAnOlderOne(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, _, _ *site) {
		older := a.store.pin()
		w.isolate(a, true)
		a.put(config("app/a"), "never replicated")
		for _, backup := range []*state.Memory{older, a.store.pin()} {
			a.startsFromBackup(backup)
			w.isolate(a, false)
			a.finishesHealing()
			w.converge(time.Minute)
		}
		a.listsSuperseded("app/a=never replicated")
	})
}
