//go:build integration

package federation

import (
	"errors"
	"testing"
	"time"

	"supercluster/federation/feed"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/wait"
)

// offBy returns an operator whose writes are dated by a wrong clock.
func offBy(d time.Duration) record.Writer {
	return record.Writer{Actor: "ada", Time: time.Now().Add(d).UnixNano()}
}

func (s *site) writesOffBy(d time.Duration, ops ...record.TxnOp) {
	op := writing(ops...)
	op.Txn.Writer = offBy(d)
	s.do(op)
}

// linksOffBy links a peer's tenant to a local one, or unlinks it if that is 0.
func (s *site) linksOffBy(d time.Duration, peer *site, tenant uint32) {
	s.do(record.Op{Type: record.OpLink, Link: &record.Link{RegionID: peer.id, Remote: peer.id, Tenant: tenant, Writer: offBy(d)}})
}

func (s *site) isLinkedTo(peer *site) bool {
	links, _ := state.Links(s.store.pin(), s.alias(peer))
	return len(links) > 0
}

// settles waits until a region has published its settings, and the peers have all of its changes.
func (s *site) settles() {
	time.Sleep(time.Second) // virtual
}

// restartsAndHeals makes all data older than the process that heals.
func (s *site) restartsAndHeals() {
	s.w.t.Helper()
	s.comesBack(s.store.pin())
	s.awaitsStart()
	s.w.isolate(s, false)
	s.finishesHealing()
}

// Old data with wrong timestamps must not replace the later writes that the peers have, whether
// those times are still in the future or have passed.
func TestRestored_ClockWasAhead(t *testing.T) {
	for name, c := range map[string]struct {
		ahead                   time.Duration
		backup, trimmed, writes bool
	}{
		"future": {ahead: time.Hour}, "past": {ahead: 5 * time.Second}, "backup": {ahead: time.Hour, backup: true},
		"trimmed": {ahead: 5 * time.Second, trimmed: true}, "trimmed and written": {ahead: 5 * time.Second, trimmed: true, writes: true},
	} {
		t.Run(name, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
				a.linksOffBy(0, b, 1)
				a.linksOffBy(c.ahead, b, 0)
				a.settles()
				a.writesOffBy(c.ahead, putOf(config("changed"), "old"), putOf(config("deleted"), "old"), putOf(instance("web/1"), "old"), deletionOf(config("app/a")))
				if c.trimmed {
					a.trimsLogsOf(a)
				}
				old := a.store.pin()
				a.linksOffBy(0, b, 1)
				a.do(writing(putOf(config("changed"), "new"), deletionOf(config("deleted")), putOf(instance("web/1"), "new"), putOf(config("app/a"), "new")))
				a.settles()
				if c.backup {
					a.startsFromBackup(old)
				} else {
					a.comesBack(old)
				}
				if c.writes {
					a.awaitsStart()
					a.put(config("added"), "new")
					a.setsCost("beta", time.Second)
				}
				time.Sleep(5 * time.Second) // virtual
				a.restartsAndHeals()
				for _, k := range []record.Key{config("changed"), config("app/a"), instance("web/1")} {
					if !a.has(a, k, "new") || !wait.Until(time.Minute, 100*time.Millisecond, func() bool { return b.has(a, k, "new") }) {
						t.Errorf("the last write of %s was lost", k.Name)
					}
				}
				if _, found := a.of(a, config("deleted")); found || !a.isLinkedTo(b) {
					t.Errorf("the deleted record is back: %t; the link is recovered: %t", found, a.isLinkedTo(b))
				}
				w.allShow(config("changed"), "new", b)
				a.listsSuperseded()
			})
		})
	}
}

// What a region writes on old data survives a second restart and the healing, whatever its clock shows.
func TestRestored_WritesWithAWrongClock(t *testing.T) {
	for name, off := range map[string]time.Duration{"slow": -time.Hour, "fast": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
				a.linksOffBy(0, b, 1)
				a.linksOffBy(0, c, 1)
				a.put(config("deleted"), "old")
				a.settles()
				old := a.store.pin()
				for range 10 { // the peers have the higher revisions
					a.do(writing(putOf(config("changed"), "lost"), putOf(config("app/a"), "lost"), putOf(instance("web/1"), "lost")))
					a.linksOffBy(0, b, 1)
				}
				a.linksOffBy(0, c, 0)
				a.settles()
				a.comesBack(old)
				a.linksOffBy(off, b, 0)
				a.settles()
				cost := time.Second
				if _, err := a.fed().peers.SetCost(t.Context(), "beta", &cost, offBy(off)); err != nil {
					t.Fatal(err)
				}
				a.createsShop([16]byte{7}) // makes the region rewrite its document
				a.writesOffBy(off, putOf(config("changed"), "new"), putOf(instance("web/1"), "new"))
				a.writesOffBy(off, putOf(config("added"), "new"))
				a.writesOffBy(off, deletionOf(config("deleted")))
				a.restartsAndHeals()
				for k, want := range map[record.Key]string{
					config("changed"): "new", config("added"): "new", instance("web/1"): "new", config("deleted"): "", config("app/a"): "lost",
				} {
					if got, _ := a.of(a, k); got != want {
						t.Errorf("%s is %q, want %q", k.Name, got, want)
					}
				}
				if costs := a.fed().peers.Costs(); a.isLinkedTo(b) || a.isLinkedTo(c) || costs[b.id] != cost {
					t.Errorf("linked to beta: %t, to gamma: %t; costs %v", a.isLinkedTo(b), a.isLinkedTo(c), costs)
				}
				w.allShow(config("changed"), "new", b, c)
				a.listsSuperseded("changed=lost", "deleted=old")
			})
		})
	}
}

// A peer that has seen the head of a longer branch, written on old data, still returns the lost one.
func TestRestored_WroteMoreThanItLost(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		old := a.store.pin()
		a.put(config("app/a"), "lost")
		a.settles()
		a.comesBack(old)
		a.put(config("added"), "1")
		a.put(config("added"), "2")
		name, offered := feed.ChannelID{Region: a.id, Channel: uint32(record.ClassConfig)}, a.stands(record.ClassConfig).Position
		a.store.mu.Lock()
		a.store.refuse = func(op *record.Op) error {
			if op.Type == record.OpFence && (b.fed().uplinks.Newest(name) != offered || c.fed().uplinks.Newest(name) != offered) {
				return errors.New("the peers have not seen the new head yet")
			}
			return nil
		}
		a.store.mu.Unlock()
		w.isolate(a, false)
		a.finishesHealing()
		if !a.has(a, config("app/a"), "lost") || !a.has(a, config("added"), "2") {
			t.Errorf("the region has %v", a.config())
		}
	})
}

// A registration with a slow clock is no part of the backup, even if it precedes the first leader's start.
func TestRestored_RegistrationWithASlowClock(t *testing.T) {
	withRecovery(t, func(t *testing.T, _ *world, a, _, _ *site) {
		backup := a.store.pin()
		a.put(instance("web/1"), "lost")
		a.settles()
		rows, err := rowsAfterRestore(backup, 0)
		if err != nil {
			t.Fatal(err)
		}
		a.store.Elect("")
		a.settles()
		a.store.Restore(rows)
		a.writesOffBy(-time.Hour, putOf(instance("web/1"), "new"))
		a.restartsAndHeals()
		if !a.has(a, instance("web/1"), "new") {
			t.Error("the registration was undone")
		}
	})
}

// If the peers' logs do not reach back to the old data, and the first start was too brief to be recorded, the version that
// loses is set aside.
func TestRestored_LogsDoNotOverlap(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, b, c *site) {
		old := a.store.pin()
		for range 5 {
			a.put(config("app/a"), "lost")
		}
		a.settles()
		for _, peer := range []*site{b, c} {
			peer.do(record.Op{Type: record.OpTrimFeed, TrimFeed: &record.TrimFeed{
				RegionID: a.id, Channel: uint32(record.ClassConfig), Through: a.stands(record.ClassConfig).Position.Sequence,
			}})
		}
		a.comesBack(old)
		a.writesOffBy(-time.Hour, putOf(config("app/a"), "new"), putOf(config("added"), "new"))
		a.restartsAndHeals()
		w.allShow(config("app/a"), "lost", a)
		a.listsSuperseded("added=new", "app/a=new")
	})
}

// If the logs do not overlap, the revisions of the first start order records and settings, whatever their timestamps are.
func TestRestored_WrongClocksWithoutOverlap(t *testing.T) {
	for name, off := range map[string]time.Duration{"slow": -time.Hour, "fast": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
				a.writesOffBy(10*time.Second, putOf(config("ahead"), "old")) // that time has passed when the region heals
				a.settles()
				old := a.store.pin()
				for i := range 20 { // the peers have the higher revisions
					a.do(writing(putOf(config("app/a"), "lost"), putOf(config("ahead"), "lost"), putOf(instance("web/1"), "lost")))
					a.setsCost("beta", time.Duration(i+1)*time.Millisecond)
				}
				b.trimsLogsOf(a)
				c.trimsLogsOf(a)
				a.comesBack(old)
				time.Sleep(20 * time.Second) // virtual
				a.writesOffBy(off, putOf(config("app/a"), "new"), putOf(config("added"), "new"), putOf(instance("web/1"), "new"))
				cost := time.Second
				_, err := a.fed().peers.SetCost(t.Context(), "beta", &cost, offBy(off))
				w.ends(err, "")
				a.restartsAndHeals()
				for k, want := range map[record.Key]string{
					config("app/a"): "new", config("added"): "new", instance("web/1"): "new", config("ahead"): "lost",
				} {
					if got, _ := a.of(a, k); got != want {
						t.Errorf("%s is %q, want %q", k.Name, got, want)
					}
				}
				if got := a.fed().peers.Costs()[b.id]; got != cost {
					t.Errorf("the cost is %v, want %v", got, cost)
				}
			})
		})
	}
}

// A write on old data to a prefix that has moved away is set aside, even if it is dated before the move.
func TestRestored_WriteAfterAMove(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		a.put(config("app/a"), "first")
		a.settles()
		old := a.store.pin()
		a.moves("", b, "")
		a.settles()
		a.comesBack(old)
		a.writesOffBy(-time.Hour, putOf(config("app/a"), "new"))
		a.restartsAndHeals()
		w.allShow(config("app/a"), "first", a)
		a.listsSuperseded("app/a=new")
	})
}

// trimsLogsOf empties the logs that a region has of the channels of a home.
func (s *site) trimsLogsOf(home *site) {
	home.settles()
	for _, class := range []record.Class{record.ClassControl, record.ClassConfig, record.ClassEndpoints} {
		if through := home.stands(class).Position.Sequence; through > 0 {
			s.do(record.Op{Type: record.OpTrimFeed, TrimFeed: &record.TrimFeed{RegionID: home.id, Channel: uint32(class), Through: through}})
		}
	}
}

func (s *site) setsCost(peer string, cost time.Duration) {
	if _, err := s.fed().peers.SetCost(s.w.t.Context(), peer, &cost, offBy(0)); err != nil {
		s.w.t.Fatal(err)
	}
}

// Trimmed logs still show that the old records precede a move, so none is set aside.
func TestRestored_TrimmedBeforeAMove(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		a.put(config("app/a"), "first")
		a.trimsLogsOf(a)
		old := a.store.pin()
		a.put(config("app/a"), "second")
		a.moves("", b, "")
		a.settles()
		a.comesBack(old)
		a.restartsAndHeals()
		w.allShow(config("app/a"), "second", a)
		a.listsSuperseded()
	})
}

// A newer copy replaces what a lagging peer has returned, but not the cost that was set here.
func TestRestored_NewerCopyInALaterRound(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		old := a.store.pin()
		a.put(config("revoked"), "key")
		a.setsCost("beta", time.Second)
		a.setsCost("gamma", time.Second)
		a.settles()
		w.isolate(b, true)
		a.delete(config("revoked"))
		a.setsCost("gamma", 2*time.Second)
		w.converge(15*time.Second, a, c)
		a.comesBack(old)
		a.awaitsStart()
		a.setsCost("beta", 3*time.Second)
		w.heal(a, b)
		w.allShow(config("revoked"), "key", a)
		w.isolate(a, false)
		a.finishesHealing()
		if a.has(a, config("revoked"), "key") {
			t.Error("the deleted record is back")
		}
		if costs := a.fed().peers.Costs(); costs[b.id] != 3*time.Second || costs[c.id] != 2*time.Second {
			t.Errorf("beta costs %v and gamma %v, want 3s and 2s", costs[b.id], costs[c.id])
		}
	})
}

// A link that the disk image had not published yet does not outlive its removal.
func TestRestored_UnpublishedGrant(t *testing.T) {
	withRecovery(t, func(t *testing.T, _ *world, a, b, _ *site) {
		a.linksOffBy(0, b, 0)
		a.settles()
		a.linksOffBy(0, b, 1)
		old := a.store.pin()
		a.settles()
		a.linksOffBy(0, b, 0)
		a.settles()
		a.comesBack(old)
		a.restartsAndHeals()
		if a.isLinkedTo(b) {
			t.Error("the removed link is back")
		}
	})
}

// If the logs do not overlap, a removal on either side wins, whatever the timestamps are.
func TestRestored_RemovalWinsAGuess(t *testing.T) {
	withRecovery(t, func(t *testing.T, _ *world, a, b, c *site) {
		a.linksOffBy(5*time.Second, b, 1)
		a.settles()
		old := a.store.pin()
		a.linksOffBy(0, b, 0)
		for i := range 10 { // the peers have the higher revisions
			a.setsCost("beta", time.Duration(i+1)*time.Millisecond)
		}
		b.trimsLogsOf(a)
		c.trimsLogsOf(a)
		a.comesBack(old)
		time.Sleep(5 * time.Second) // virtual
		if err := a.fed().Admin().RemovePeer(t.Context(), "gamma", offBy(time.Hour)); err != nil {
			t.Fatal(err)
		}
		a.restartsAndHeals()
		if peers := len(a.status().GetPeers()); peers != 1 || a.isLinkedTo(b) {
			t.Errorf("%d peers, want 1; the removed link is back: %t", peers, a.isLinkedTo(b))
		}
	})
}
