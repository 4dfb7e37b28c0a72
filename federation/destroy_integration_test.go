//go:build integration

package federation

import (
	"bytes"
	"testing"
	"time"

	"supercluster/region/record"
)

var secretVersion = record.Key{
	Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindSecretReplica, Scope: record.ScopeRegion,
	Name: "db\x000000000000000001",
}

// stores reports whether any row of a region contains a text, and so would a backup.
func (s *site) stores(text string) (found bool) {
	it, err := s.store.pin().Scan([]byte{0}, []byte{0xff}, false)
	s.w.ends(err, "")
	for !found && it.Next() {
		found = bytes.Contains(it.Value(), []byte(text))
	}
	s.w.ends(it.Close(), "")
	return found
}

// destroysVersion sends a secret version to a region, encrypts it again, and destroys it.
func (s *site) destroysVersion(receiver *site) {
	s.w.t.Helper()
	for _, value := range []string{"ciphertext 1", "ciphertext 2"} {
		s.put(secretVersion, value)
		s.w.until(time.Minute, "the version arrives", func() bool { return receiver.has(s, secretVersion, value) })
	}
	s.delete(secretVersion)
	s.w.until(time.Minute, "the version is gone", func() bool { return !s.stores("ciphertext") && !receiver.stores("ciphertext") })
}

func TestDestroyedVersion_LeavesEveryLog(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		snapshots := b.store.counted(record.OpReplace)
		a.destroysVersion(b)
		w.converge(time.Minute)
		if c.stores("ciphertext") || b.store.counted(record.OpReplace) != snapshots {
			t.Error("a region keeps the version, or needed a snapshot although it was up to date")
		}
	})
}

func TestDestroyedVersion_ReceiverThatLacksItCatchesUp(t *testing.T) {
	for name, relayed := range map[string]bool{"from the home": false, "from a relay": true} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				w.isolate(c, true)
				a.delete(config("app"))
				a.destroysVersion(b)
				a.put(config("after"), "new")
				w.heal(b, c)
				if !relayed {
					w.cut(b, c)
					w.heal(a, c)
				}
				w.allShow(config("after"), "new", c)
				if _, revived := c.of(a, config("app")); revived || c.stores("ciphertext") {
					t.Error("the receiver has a deleted record")
				}
			})
		})
	}
}

// A region on old data destroys a version after it has written past the position of its peers. It must still notice the loss.
func TestDestroyedVersion_OldDataStillHeals(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		old := a.store.pin()
		a.put(config("app/a"), "lost")
		a.delete(denyRule)
		a.destroysVersion(b)
		a.settles()
		a.comesBack(old)
		for range 10 {
			a.put(config("added"), "new")
		}
		a.put(secretVersion, "ciphertext 3")
		a.delete(secretVersion)
		a.restartsAndHeals()
		w.allShow(config("app/a"), "lost", a, b, c)
		w.allShow(config("added"), "new", a, b, c)
		for _, s := range w.regions {
			if _, revived := s.of(a, denyRule); revived || s.stores("ciphertext") {
				t.Errorf("%s has a deleted record", s.name)
			}
		}
	})
}

func TestDestroyedVersion_StaysDestroyedAfterARestore(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		a.put(secretVersion, "ciphertext 0")
		backup := a.store.pin()
		a.put(config("app/a"), "lost")
		a.delete(denyRule)
		a.destroysVersion(b)
		a.settles()
		a.startsFromBackup(backup)
		w.isolate(a, false)
		a.finishesHealing()
		w.allShow(config("app/a"), "lost", a, b, c)
		if _, revived := a.of(a, denyRule); revived || a.stores("ciphertext") {
			t.Error("the restored region has a deleted record")
		}
	})
}

func TestDestroyedVersion_TakeoverKeepsEarlierRequests(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.do(putIf("n", "1", 0, "once"))
		a.delete(config("app"))
		a.destroysVersion(b)
		a.settles()
		w.isolate(a, true)
		time.Sleep(20 * time.Second) // virtual
		b.takesOver(a, false, "")
		w.allShow(config("n"), "1", b, c)
		if _, revived := b.of(b, config("app")); revived || !b.do(putIf("n", "1", 0, "once")).Duplicate {
			t.Error("the new home has a deleted record, or has forgotten a request")
		}
	})
}

// Only the home may send a snapshot by default, so the survivor that has the newer copy must take over.
func TestDestroyedVersion_SurvivorThatLacksItFollowsATakeover(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		c.directSnapshots = true
		c.comesBack(c.store.pin())
		a.destroysVersion(b)
		a.do(writing(putOf(config("after"), "new"), deletionOf(config("app"))))
		a.settles()
		w.isolate(a, true)
		w.heal(b, c)
		time.Sleep(30 * time.Second) // virtual
		c.takesOver(a, false, "newer copy of region beta")
		time.Sleep(70 * time.Second) // virtual: the candidate gives up
		b.takesOver(a, false, "")
		w.allShow(config("after"), "new", b, c)
		w.until(time.Minute, "the deletion arrives", func() bool {
			_, found := c.of(b, config("app"))
			return !found
		})
	})
}
