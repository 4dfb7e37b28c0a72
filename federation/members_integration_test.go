//go:build integration

package federation

import (
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestMembers_DownDuringTheJoin(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		d := w.stranger("delta")
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(a.invitesMember("default"))
		c.servers[0].stop()
		for _, m := range d.joinsWith(a.invitesMember("default")).GetMembers() {
			if m.GetConfirmed() != (m.GetRegion() != "gamma") {
				t.Errorf("member %v", m)
			}
		}
		a.servers[0].stop() // the inviting region is not needed
		c.start("n1")
		w.awaitMembers(b, c, d)
		d.put(instance("web/1"), "up")
		w.until(time.Minute, "gamma imports from delta", func() bool { return c.has(d, instance("web/1"), "up") })
	})
}

func TestMembers_JoinsOnBothSidesOfAPartition(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		d := w.stranger("delta")
		d.rename("gamma")
		b.joinsWith(a.invitesMember("default"))
		w.cut(a, b)
		c.joinsWith(a.invitesMember("default"))
		d.joinsWith(b.invitesMember("default"))
		w.heal(a, b)
		w.until(time.Minute, "the duplicate name is reported", func() bool { return a.hasProblem("introduction-rejected", "beta") })
		d.isNoPeerOf(a)
		c.rename("east")
		d.rename("west")
		w.awaitMembers(a, b, c, d)
		w.until(time.Minute, "the problem ends", func() bool { return !a.hasProblem("introduction-rejected", "beta") })
	})
}

func TestMembers_RemovalsLast(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		used := a.invitesMember("default")
		c.joinsWith(used)
		a.succeeds(a.fed().Admin().RemovePeer(t.Context(), "gamma", byAda())) // beta keeps it
		c.cannotJoin(used, fault.Denied, "already been used")
		d, e := w.stranger("delta"), w.stranger("epsilon")
		d.joinsWith(a.invitesMember("default"))
		d.succeeds(d.fed().Admin().LinkTenant(t.Context(), b.id, b.id, 0, byAda()))
		a.knows(e) // removed before it becomes a member
		a.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: e.id, Removed: true}})
		e.joinsWith(b.invitesMember("default"))
		a.joinsWith(b.invitesMember("default"))
		time.Sleep(10 * time.Second)
		c.isNoPeerOf(a, d)
		e.isNoPeerOf(a, d)
		if d.fed().SharedWith(b.id, 1) {
			t.Error("an unlinked member has the grant")
		}
		c.joinsWith(a.invitesMember("default"))
		w.awaitMembers(a, b, c)
	})
}

func TestMembers_BadInput(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		expired := a.invitesMember("default")
		a.store.ahead.Store(int64(time.Hour))
		b.cannotJoin(expired, fault.Denied, "expired at")
		b.cannotJoin(invite(t, a), fault.Invalid, "shares no tenants")
		inv := a.invitesMember("default")
		a.cannotJoin(inv, fault.Invalid, "created by this region")
		edited := proto.CloneOf(inv)
		edited.Share.Tenants = []string{"shop"}
		b.cannotJoin(edited, fault.Denied, "other tenants")
		edited.Secret[0]++
		b.cannotJoin(edited, fault.Denied, "not issued")
		edited.Secret, edited.Share = inv.GetSecret(), nil
		if err := b.joins(edited); !fault.Is(err, fault.Invalid) {
			t.Errorf("an invitation without its tenants: %v", err)
		}

		b.put(config("mine"), "1")
		b.cannotJoin(inv, fault.Conflict, `config "mine"`)
		b.delete(config("mine"))
		b.joinsWith(inv) // none of the failures has used it up
		c.cannotJoin(inv, fault.Denied, "already been used")
		c.rename("alpha")
		c.cannotJoin(b.invitesMember("default"), fault.Exists, `already named "alpha"`)
		c.rename("renamed")
		c.joinsWith(a.invitesMember("default"))
		if id, err := c.fed().peers.RegionID("alpha"); err != nil || id != a.id {
			t.Errorf("the former name refers to %x: %v", id, err)
		}

		a.store.ahead.Store(int64(26 * time.Hour))
		b.cannotJoin(inv, fault.Denied, "expired at")
		a.invitesMember("default") // deletes the old invitations
		b.cannotJoin(inv, fault.Denied, "not issued")
	})
}

// Either region fails from its nth write on. The same invitation then completes the join.
func TestMembers_Interrupted(t *testing.T) {
	for side := range 2 {
		for n, interrupted := int32(0), true; interrupted && !t.Failed(); n++ {
			withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
				price := a.createsShop([16]byte{7})
				a.put(price, "9")
				b.joinsWith(a.invitesMember("shop"))
				inv, failing := a.invitesMember("shop"), []*site{a, c}[side]
				var writes atomic.Int32
				failing.refusing(func(*record.Op) error {
					if writes.Add(1) > n {
						return fault.New(fault.Unavailable, "no leader")
					}
					return nil
				})
				_, err := c.triesToJoin(inv)
				interrupted = err != nil
				failing.refusing(nil)
				c.joinsWith(inv)
				w.allShow(price, "9", c)
				if !b.fed().SharedWith(c.id, price.Tenant) || !c.fed().SharedWith(b.id, price.Tenant) {
					t.Errorf("%s failed after %d writes, and the grant is missing", failing.name, n)
				}
			})
		}
	}
}

func TestMembers_Recovered(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		w.converge(time.Minute, a, b)
		backup := b.store.pin()
		c.joinsWith(b.invitesMember("default"))
		w.converge(time.Minute)
		b.startsFromBackup(backup)
		w.isolate(b, false)
		b.finishesHealing()
		w.awaitMembers(a, b, c)

		a.startsEmpty()
		w.isolate(a, false)
		a.cannotJoin(c.invitesMember("default"), fault.Conflict, "has lost")
		a.rejoins(c)
		a.finishesHealing()
		w.awaitMembers(a, b, c)
	})
}
