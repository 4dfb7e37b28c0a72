//go:build integration

package federation

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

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
		mesh := func(sequence uint64, root string) *pb.MeshTrust {
			return &pb.MeshTrust{Sequence: sequence, Domains: []*pb.TrustDomain{{Name: "alpha.example", Roots: [][]byte{[]byte(root)}}}}
		}
		a.succeeds(a.fed().PublishMeshTrust(t.Context(), mesh(1, "lost")))
		w.converge(15 * time.Second)
		events := b.store.eventsOf(denyRule)
		a.startsEmpty()
		a.succeeds(a.fed().PublishMeshTrust(t.Context(), mesh(2, "new")))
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
		a.succeeds(a.fed().PublishMeshTrust(t.Context(), mesh(2, "new"))) // its CA has not inherited the root yet
		if doc, _, err := a.fed().peers.StoredSelf(); err != nil || len(doc.GetMesh().GetDomains()[0].GetRoots()) != 2 {
			t.Errorf("got the workload roots %v, %v", doc.GetMesh(), err)
		}
		if st := a.status(); st.GetRegion().GetName() != "west" || len(st.GetPeers()) != 2 || st.GetIncarnation() != 2 {
			t.Errorf("status %v", st)
		}
		b.listsSuperseded()
	})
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
