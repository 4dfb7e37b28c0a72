//go:build full

package federation

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func TestMove_AllRegions(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		restartAfter((*site).changeAddress, a, b, c)
		if took := w.until(30*time.Second, "the problem", func() bool { return a.hasProblem("no-importers", "") }); took < importersWithin {
			t.Errorf("the problem was reported %v after the start", took)
		}
		b.succeeds(b.joins(invite(t, a)))
		c.succeeds(c.joins(invite(t, a)))
		b.awaitAddresses(c)
		w.converge(30 * time.Second)
		time.Sleep(time.Minute)
		if problems := a.status().GetProblems(); len(problems) > 0 {
			t.Error(problems)
		}
	})
}

// A copy of the region keeps running with the old keys, and one peer still trusts it.
func TestReplaceKeys_OldKeysLoseTrust(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, old, b, c *site) {
		a := w.cloneOf(old)
		a.changeKeys()
		a.start("n1")
		a.store.Elect("n1")
		a.succeeds(a.joins(b.invitesNewKeys(a)))
		old.put(config("app"), "old key")
		c.awaitApp(old, "old key")
		w.cut(a, b)
		time.Sleep(time.Minute)
		if !b.has(a, config("app"), "one") {
			t.Fatalf("the old key is still trusted: %v", b.shown(a))
		}
		w.heal(a, b)
		a.succeeds(a.joins(c.invitesNewKeys(a)))
		a.awaitFence(pb.Fence_FENCE_CLONE)
		_, err := a.fed().Admin().Unfence(t.Context(), record.Writer{})
		a.succeeds(err)
		c.awaitApp(a, "one")
		w.converge(time.Minute, a, b, c)
	})
}
