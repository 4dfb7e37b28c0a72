//go:build integration

package federation

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestMembers_IntroductionExposesNoTenant(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		a.createsShop([16]byte{7})
		c.joinsWith(b.invitesMember("default"))
		w.until(time.Minute, "both sides report it", func() bool {
			return a.hasProblem("introduction-blocked", "beta") && b.hasProblem("introduction-rejected", "alpha")
		})
		c.isNoPeerOf(a)
		a.exportsOnly("default", "beta")
		w.awaitMembers(a, b, c)
		w.until(time.Minute, "the problems end", func() bool {
			return !a.hasProblem("introduction-blocked", "beta") && !b.hasProblem("introduction-rejected", "alpha")
		})
	})
}

func TestMembers_IntroductionSharesSeveralTenants(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		shop := a.createsShop([16]byte{7}).Tenant
		b.joinsWith(a.invitesMember("default", "shop"))
		c.joinsWith(b.invitesMember("default"))
		c.isNoPeerOf(a)
		c.joinsWith(b.invitesMember("shop"))
		w.awaitMembers(a, b, c)
		w.until(time.Minute, "alpha shares shop with gamma", func() bool { return a.fed().SharedWith(c.id, shop) })
	})
}

func TestMembers_ReadmissionRestoresNoOtherGrant(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, _ *site) {
		shop := a.createsShop([16]byte{7}).Tenant
		first := a.invitesMember("default", "shop")
		b.joinsWith(first)
		a.removesMember(b)
		b.removesMember(a)
		b.joinsWith(a.invitesMember("default"))
		w.awaitMembers(a, b)
		if a.fed().SharedWith(b.id, shop) || b.fed().SharedWith(a.id, shop) {
			t.Error("the grant for shop is back")
		}
		b.cannotJoin(first, fault.Denied, "already been used")

		a.removesMember(b)
		b.servers[0].stop()
		b.changeKeys()
		b.start("n1")
		b.cannotJoin(a.invitesMember("default"), fault.Exists, "ID of a removed peer")
		a.cannotJoin(b.invitesMember("default"), fault.Exists, "ID of a removed peer")
		b.rejoins(a)
		time.Sleep(5 * time.Second)
		if a.fed().SharedWith(b.id, 1) {
			t.Error("peering by hand restored the grant")
		}
		b.joinsWith(a.invitesMember("default"))
		w.awaitMembers(a, b)
	})
}

func TestMembers_NoAdviceToDeleteFederatedRecords(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
		a.put(config("x/app"), "one")
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(a.invitesMember("default"))
		w.allShow(config("x/app"), "one", b, c)
		b.place("x/", b)
		for _, s := range []*site{a, c} { // the home, and a region with a copy
			s.cannotJoin(b.invitesMember("default"), fault.Conflict, `the home of config "x/app"`)
		}
	})
}

func TestMembers_RemovalCoversAllTenants(t *testing.T) {
	for _, learnedWith := range []string{"default", "shop"} {
		withStrangers(t, func(_ *testing.T, w *world, a, b, c *site) {
			d := w.stranger("delta")
			c.joinsWith(a.invitesMember("default"))
			a.removesMember(c)
			a.createsShop([16]byte{7})
			d.joinsWith(a.invitesMember(learnedWith))
			a.servers[0].stop()
			d.exportsOnly("none", "alpha") // so that only the removal stands in the way
			b.do(record.Op{Type: record.OpCreateTenant, Tenancy: &record.Tenancy{Tenant: "billing", UID: [16]byte{8}}})
			inv := b.invitesMember("billing")
			d.joinsWith(inv)
			c.joinsWith(b.invitesMember("billing"))
			d.joinsWith(inv)
			time.Sleep(10 * time.Second)
			c.isNoPeerOf(d)
		})
	}
}

func TestMembers_InterruptedReadmission(t *testing.T) {
	for _, how := range []string{"removed", "unlinked", "removed twice"} {
		for n, interrupted := int32(0), true; interrupted && !t.Failed(); n++ {
			withStrangers(t, func(t *testing.T, w *world, a, b, _ *site) {
				expel := func() {
					if strings.HasPrefix(how, "removed") {
						a.removesMember(b)
					} else {
						a.succeeds(a.fed().Admin().LinkTenant(t.Context(), b.id, b.id, 0, byAda()))
					}
				}
				b.joinsWith(a.invitesMember("default"))
				expel()
				inv := a.invitesMember("default")
				var writes atomic.Int32
				a.refusing(func(*record.Op) error {
					if writes.Add(1) > n {
						return fault.New(fault.Unavailable, "no leader")
					}
					return nil
				})
				_, err := b.triesToJoin(inv)
				interrupted = err != nil
				a.refusing(nil)
				if how != "removed twice" || a.fed().peers.Find(b.id) == nil {
					b.joinsWith(inv)
					w.awaitMembers(a, b)
				}
				expel()
				b.cannotJoin(inv, fault.Denied, "already been used")
			})
		}
	}
}
