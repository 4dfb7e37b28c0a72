//go:build integration

package federation

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

// withJoined runs fn with three members. The first is the home of the namespace `default`.
func withJoined(t *testing.T, fn func(w *world, a, b, c *site)) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(a.invitesMember("default"))
		w.converge(time.Minute)
		fn(w, a, b, c)
	})
}

func (s *site) changesNamespace(op record.OpType, name string) uint32 {
	return s.do(record.Op{Type: op, Tenancy: &record.Tenancy{Tenant: "default", Namespace: name}}).ID
}

// keepsHome checks the home of a name after the region has had the time to copy a placement. nil
// stands for a namespace that is not federated.
func (s *site) keepsHome(namespace, name string, want *site) {
	s.w.t.Helper()
	time.Sleep(5 * time.Second) // virtual
	rec, _, err := state.Get(s.store.pin(), record.Key{Tenant: 1, Kind: record.KindNamespace, Name: namespace}, 0)
	s.succeeds(err)
	number := uint32(rec.Attributes.Flags)
	if got, federated := s.fed().peers.Home(1, number, name), s.fed().peers.Federated(1, number); federated != (want != nil) || federated && got.Region != want.id {
		s.w.t.Fatalf("%s: the home of %s/%s is %s; federated: %t", s.name, namespace, name, got.Name, federated)
	}
}

func TestMembers_CopyLaterPlacements(t *testing.T) {
	withJoined(t, func(w *world, a, b, c *site) {
		byHand := w.stranger("delta")
		w.mesh(a, byHand)
		byHand.placeIn(byHand.changesNamespace(record.OpCreateNamespace, "other"), "other", "", byHand)
		w.isolate(c, true)
		late := config("x")
		late.Namespace = b.changesNamespace(record.OpCreateNamespace, "late")
		b.placeIn(late.Namespace, "late", "", b)
		b.placeIn(late.Namespace, "late", "gamma/", c)
		b.put(late, "1")
		b.place("beta/", b)
		b.put(config("beta/x"), "2")
		w.allShow(late, "1", a)
		w.isolate(c, false)
		w.allShow(late, "1", c)
		w.allShow(config("beta/x"), "2", a, c)
		c.keepsHome("late", "gamma/x", c)
		a.keepsHome("other", "", nil)
		byHand.keepsHome("late", "", nil)
	})
}

func TestMembers_CopyHidesAndOverridesNothing(t *testing.T) {
	withJoined(t, func(w *world, a, b, c *site) {
		a.changesNamespace(record.OpCreateNamespace, "private")
		b.placeIn(b.changesNamespace(record.OpCreateNamespace, "private"), "private", "", b)
		w.isolate(a, true)
		a.put(config("used/x"), "1")
		a.place("both/", a)
		b.place("used/", b)
		b.place("both/", b)
		c.keepsHome("default", "used/x", a)
		w.isolate(a, false)
		w.allShow(config("used/x"), "1", c)
		a.keepsHome("default", "used/x", a)
		a.keepsHome("default", "both/x", a)
		b.keepsHome("default", "both/x", b)
		a.keepsHome("private", "", nil)
		if !a.hasProblem("home-disagreement", "beta") || !a.hasProblem("namespace-unshared", "beta") && !a.hasProblem("namespace-unshared", "gamma") {
			w.t.Errorf("problems: %v", a.status().GetProblems())
		}
		a.delete(config("used/x"))
		c.awaitHome("used/x", b)
	})
}

func TestMembers_CopyRestoresNoRemoval(t *testing.T) {
	withJoined(t, func(w *world, a, b, _ *site) {
		backup := b.store.pin()
		a.placeIn(a.changesNamespace(record.OpCreateNamespace, "late"), "late", "", a)
		a.place("beta/", b)
		b.keepsHome("late", "", a)
		b.changesNamespace(record.OpDeleteNamespace, "late")
		b.do(record.Op{Type: record.OpPlace, Place: &record.Place{Tenant: 1, Namespace: 1, UID: b.id, Name: "default", Prefix: "beta/", Removed: true}})
		b.keepsHome("late", "", nil)
		b.keepsHome("default", "beta/x", a)

		b.startsFromBackup(backup)
		a.place("meanwhile/", b)
		w.isolate(b, false)
		b.finishesHealing()
		b.awaitHome("meanwhile/x", b)
		b.keepsHome("late", "", nil)
		b.keepsHome("default", "beta/x", a)
	})
}

func TestMembers_CopyYieldsToAConcurrentChange(t *testing.T) {
	withJoined(t, func(_ *world, a, b, _ *site) {
		for prefix, change := range map[string]func(){
			"record/":    func() { a.put(config("record/x"), "1") },
			"placement/": func() { a.place("placement/", a) },
		} {
			a.refusing(func(op *record.Op) error {
				if op.Place != nil && op.Place.Prefix == prefix && op.Place.Home == b.id {
					change()
				}
				return nil
			})
			b.place(prefix, b)
			a.keepsHome("default", prefix+"x", a)
		}
		a.refusing(nil)
		a.delete(config("record/x"))
		a.keepsHome("default", "record/x", b)
	})
}

func TestMembers_CopyKeepsAConcurrentNamespaceLocal(t *testing.T) {
	withJoined(t, func(_ *world, a, b, _ *site) {
		// The attempt to copy "slow" is between the check of "private" and its copy.
		failing := func(before func(), names ...string) {
			a.refusing(func(op *record.Op) error {
				if op.Tenancy == nil || !slices.Contains(names, op.Tenancy.Namespace) {
					return nil
				}
				before()
				return errors.New("not now")
			})
		}
		failing(func() {}, "slow", "private")
		for _, name := range []string{"slow", "private"} {
			b.placeIn(b.changesNamespace(record.OpCreateNamespace, name), name, "", b)
		}
		a.keepsHome("private", "", nil)
		failing(sync.OnceFunc(func() { a.changesNamespace(record.OpCreateNamespace, "private") }), "slow")
		a.keepsHome("private", "", nil)
	})
}

func TestMembers_CopyAfterMissedMoves(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(a.invitesMember("default"))
		w.converge(time.Minute)
		w.isolate(c, true)
		for _, prefix := range []string{"moved/", "stays/"} {
			b.place(prefix, b)
			a.awaitHome(prefix, b)
			b.put(config(prefix+"x"), "1")
			w.allShow(config(prefix+"x"), "1", a)
		}
		b.moves("moved/", a, "")
		a.moves("", b, "")
		w.isolate(c, false)
		c.awaitHome("x", b)
		c.keepsHome("default", "moved/x", a)
		w.allShow(config("moved/x"), "1", c)
		w.allShow(config("stays/x"), "1", c)
		w.wantWritable("moved/x", a.name)
	})
}
