//go:build integration

package federation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
)

func TestMoveHome_SetsNothingAside(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.put(placed(record.KindAccess, "gone"), "old")
		moved := make(chan error)
		go func() { moved <- c.tryMove(adoption.MoveOrder{To: b.id}, time.Minute) }()
		a.delays(10*time.Second, func(op *record.Op) bool { return op.Place != nil && op.Place.Home == b.id })
		b.awaitHome("app", b)
		b.put(config("app"), "new")
		b.delete(placed(record.KindAccess, "gone"))
		w.wantWritable("app", "beta")
		if home, _, _ := a.fed().Homes().Route(1, 1, "app"); home.Region != b.id {
			t.Errorf("the former home sends writes to %+v", home)
		}
		w.ends(<-moved, "")
		b.moves("", a, "")
		for _, s := range w.regions {
			if _, found := s.of(a, placed(record.KindAccess, "gone")); found || !s.has(a, config("app"), "new") || s.superseded() != "" {
				t.Errorf("%s: has the deleted policy: %t, superseded: %q", s.name, found, s.superseded())
			}
		}
	})
}

func TestMoveHome_RegionThatWasAwayFollows(t *testing.T) {
	for _, moves := range []int{1, 2, 35} {
		withMembers(t, func(w *world, a, b, c *site) {
			a.put(config("eu/x"), "old")
			w.converge(time.Minute)
			before, _, _ := state.Get(c.store.pin(), config("eu/x"), 0)
			w.isolate(c, true)
			time.Sleep(5 * time.Second) // virtual
			a.moves("eu/", b, "")
			a.moves("eu/", a, "")
			home := a
			for n := range moves {
				home = []*site{b, a}[n%2]
				a.moves("", home, "")
			}
			w.isolate(c, false)
			c.awaitHome("app", home)
			w.until(time.Minute, "all have caught up", func() bool { return c.behind(a)+c.behind(b) == "" && c.direct(a) && c.direct(b) })
			c.moves("", c, "")
			w.wantWritable("app", "gamma")
			w.wantWritable("eu/x", "alpha")
			c.keptThroughout(&before)
		})
	}
}

func TestMoveHome_RemovalsDoNotWaitForARegularProbe(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		for range 5 {
			a.moves("", b, "")
			w.until(300*time.Millisecond, "the third region has the removals", func() bool { return c.behind(a) == "" })
			w.converge(time.Minute)
			a, b = b, a
		}
	})
}

func TestMoveHome_BadInputChangesNothing(t *testing.T) {
	only := record.Selector{{Name: "a"}}
	for want, prepare := range map[string]func(w *world, a, b, c *site, o *adoption.MoveOrder){
		"":                      func(_ *world, _, _, _ *site, o *adoption.MoveOrder) { o.DryRun = true },
		"there is no region":    func(_ *world, _, _, _ *site, o *adoption.MoveOrder) { o.To[0]++ },
		"does not allow intern": func(_ *world, _, _, _ *site, o *adoption.MoveOrder) { o.Principal = "intern" },
		"beta is unreachable":   func(w *world, _, b, _ *site, _ *adoption.MoveOrder) { w.isolate(b, true) },
		"differ":                func(_ *world, _, b, c *site, _ *adoption.MoveOrder) { b.place("x/", c) },
		"out of disk space": func(_ *world, _, b, _ *site, _ *adoption.MoveOrder) {
			b.do(record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: true}})
		},
		"partial copy": func(_ *world, a, b, _ *site, _ *adoption.MoveOrder) {
			b.do(record.Op{Type: record.OpTake, Take: &record.Take{RegionID: a.id, Selector: only}})
		},
		"gamma would get less": func(_ *world, _, b, c *site, _ *adoption.MoveOrder) {
			c.do(record.Op{Type: record.OpTake, Take: &record.Take{RegionID: b.id, Selector: only}})
		},
		"withholds": func(_ *world, a, b, _ *site, _ *adoption.MoveOrder) {
			channels, _ := state.Channels(a.store.pin())
			channels[1].Audience, channels[1].Generation = [][16]byte{b.id}, 0
			a.do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: channels[1]}})
		},
	} {
		t.Run(want, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				o := adoption.MoveOrder{To: b.id}
				prepare(w, a, b, c, &o)
				time.Sleep(5 * time.Second) // virtual
				before := a.store.counted(record.OpPlace) + b.store.counted(record.OpPlace)
				w.ends(a.tryMove(o, 20*time.Second), want)
				if w.wantWritable("app", "alpha"); a.store.counted(record.OpPlace)+b.store.counted(record.OpPlace) != before {
					t.Error("a placement was written")
				}
			})
		})
	}
}

func TestMoveHome_OverlapAndInterruption(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.stallsMove(b, 15*time.Second)
		w.changesNoPlacement(func() {
			c.moves("", c, "already moving to region beta")
			c.moves("app", c, "already moving to region beta")
		})
		_, err := a.store.apply(record.Op{Type: record.OpPlace, Place: &record.Place{Tenant: 1, Namespace: 1, UID: a.id, Name: "default", Prefix: "app", Home: a.id}})
		w.ends(err, "is moving")
		a.place("", a)
		w.wantWritable("app", "")
		c.moves("", b, "")
		w.wantWritable("app", "beta")
	})
}

func TestMoveHome_RefusalResumesTheHome(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		a.stallsMove(b, 40*time.Second)
		w.ends(a.tryMove(adoption.MoveOrder{To: b.id}, time.Minute), "beta refused it")
		time.Sleep(15 * time.Second) // virtual
		w.wantWritable("app", "alpha")
		a.moves("", b, "")
	})
}

// The former home deletes what the new one does not send back, so a copy that was only received is not enough.
func TestMoveHome_TargetMustServeEveryRecord(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		rows := b.store.pin()
		copied, _, err := state.Get(rows, config("app"), 0)
		w.ends(err, "")
		w.ends(rows.Delete(record.AppendVersionKey(nil, copied.Key, copied.ModifyRevision)), "")
		b.store.Restore(rows)
		w.ends(a.tryMove(adoption.MoveOrder{To: b.id}, time.Minute), `cannot serve the config "app"`)
		time.Sleep(15 * time.Second) // virtual
		w.wantWritable("app", "alpha")
		if !a.has(a, config("app"), "old") {
			t.Error("the home has lost the record")
		}
	})
}

func TestRetire_ReportsARefusal(t *testing.T) {
	withMembers(t, func(w *world, a, b, _ *site) {
		a.stallsMove(b, 40*time.Second)
		_, err := untilDone(time.Minute, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
			return a.fed().Adopter().Retire(context.Background(), a.id, adoption.RegionOrder{Region: b.id, Principal: "ops"})
		})
		w.ends(err, "beta refused it")
		w.wantWritable("app", "alpha")
	})
}

func TestMoveHome_LostTarget(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.stallsMove(b, 5*time.Second)
		w.isolate(b, true)
		b.awaitHome("app", b)
		b.put(config("app"), "late")
		w.until(time.Minute, "the home reports the move", func() bool { return a.hasProblem("move-stalled", "beta") })
		a.takesOver(b, false, "")
		a.put(config("other"), "new")
		w.isolate(b, false)
		w.until(time.Minute, "the late write is listed", func() bool { return c.superseded() == "app=late" })
		w.wantWritable("app", "alpha")
	})
}

func TestMoveHome_RestoreFromBefore(t *testing.T) {
	for _, restored := range []string{"home", "home, during the move", "target"} {
		t.Run(restored, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, _ *site) {
				s := map[bool]*site{false: a, true: b}[restored == "target"]
				backup, want := s.store.pin(), "beta"
				if strings.HasSuffix(restored, "move") {
					a.stallsMove(b, time.Hour)
					want = "alpha" // the target refuses the release of an earlier incarnation
				} else {
					a.moves("", b, "")
				}
				s.servers[0].stop()
				rows, err := rowsAfterRestore(backup, s.store.Status().Applied)
				w.ends(err, "")
				s.store.Restore(rows)
				s.start("n1")
				w.until(time.Minute, "the region has healed", func() bool {
					row, _, _ := state.ReadFederation(s.store.pin())
					if got := w.writable("app"); got != "" && got != want {
						t.Fatalf("writable in %q", got)
					}
					return row.Fence == record.FenceNone && w.writable("app") == want
				})
			})
		})
	}
}

func TestMoveHome_RestoredHomeRejectsChanges(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		backup := a.store.pin()
		a.moves("", b, "")
		b.put(config("app"), "new")
		w.until(time.Minute, "the peers have the placements", func() bool { return b.behind(a)+c.behind(a) == "" })
		a.startsFromBackup(backup)
		w.changesNoPlacement(func() {
			_, err := a.store.apply(writing(putOf(config("app"), "stale")))
			w.ends(err, "restored")
			a.moves("", c, "region gamma")
		})
		w.isolate(a, false)
		a.awaitApp(b, "new")
		w.wantWritable("app", "beta")
	})
}

// The backup has neither the prefix nor its home, whose records arrive last.
func TestMoveHome_RestoreFromBeforeASplit(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		backup := a.store.pin()
		a.moves("", b, "")
		a.moves("app", c, "")
		c.put(config("app"), "new")
		w.until(time.Minute, "the peers have the placements", func() bool { return b.behind(a)+c.behind(a) == "" })
		a.servers[0].stop()
		rows, err := rowsAfterRestore(backup, a.store.Status().Applied)
		w.ends(err, "")
		a.store.Restore(rows)
		a.delays(10*time.Second, func(op *record.Op) bool { return op.Import != nil && op.Import.RegionID == c.id })
		a.start("n1")
		a.awaitApp(c, "new")
		if a.awaitHome("other", b); a.superseded() != "" {
			t.Errorf("superseded: %q", a.superseded())
		}
	})
}

func TestTakeOver_FromTheNewestCopy(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.put(config("revoked"), "x")
		a.moves("eu/", c, "")
		a.moves("eu/", a, "")
		b.takesOver(a, true, "beta still hears it")
		w.cut(a, b)
		time.Sleep(20 * time.Second) // virtual
		b.takesOver(a, true, "still hears it")
		w.cut(b, c)
		replicated := a.do(putIf("n", "1", 0, "once")).Revision
		w.until(time.Minute, "the third region has the write", func() bool { return c.has(a, config("n"), "1") })
		w.isolate(a, true)
		b.takesOver(a, false, "only 1 of 3")
		w.heal(b, c)
		w.until(time.Minute, "the survivors are connected", func() bool { d, _ := b.fed().Silence(c.id); return d < time.Second })
		b.takesOver(a, false, "")
		b.takesOver(a, false, "")
		c.takesOver(a, true, "beta has already taken over")
		late := a.do(writing(putOf(config("app"), "late"), deletionOf(config("revoked")))).Revision
		if !b.do(putIf("n", "1", 0, "once")).Duplicate || !b.do(putIf("n", "2", replicated, "")).Txn.Succeeded || b.do(putIf("app", "x", late, "")).Txn.Succeeded {
			t.Error("a request ID or a condition has changed its meaning")
		}
		w.isolate(a, false)
		w.until(time.Minute, "the lost changes are listed", func() bool { return b.superseded() == "app=late revoked=deleted" && a.superseded() == b.superseded() })
		a.awaitHome("eu/", b)
		w.wantWritable("app", "beta")
		if all, _, _ := b.fed().Adopter().Superseded(defaultSpace, "", 0, false); len(all) != 1 {
			t.Errorf("a client that knows no deletions gets %+v", all)
		}
	})
}

func TestTakeOver_SecondDuringTheFirst(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		w.isolate(a, true)
		b.delays(10*time.Second, func(op *record.Op) bool { return op.Advance != nil })
		b.takesOver(a, false, "delayed")
		w.changesNoPlacement(func() { c.takesOver(a, true, "a takeover by region beta is in progress") })
		time.Sleep(70 * time.Second) // virtual: the candidate gives up
		c.takesOver(a, false, "")
		w.wantWritable("app", "alpha gamma")
	})
}

func TestTakeOver_ThirdRegionListsWhatTheAdopterLacked(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		w.isolate(b, true)
		a.do(writing(putOf(config("new"), "1"), deletionOf(config("app"))))
		b.takesOver(a, true, "")
		w.isolate(a, true)
		w.heal(b, c)
		w.until(time.Minute, "the changes are listed", func() bool { return c.superseded() == "app=deleted new=1" && b.superseded() == c.superseded() })
	})
}

func TestTakeOver_HomeReturnsAndIsLostBeforeItFollows(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.put(config("same"), "x")
		w.converge(time.Minute)
		w.isolate(a, true)
		a.do(writing(putOf(config("new"), "1"), deletionOf(config("app"))))
		b.takesOver(a, false, "")
		b.put(config("created"), "x")
		for i := range record.ConfigVersions + 1 {
			b.put(config("app"), fmt.Sprint(i))
		}
		b.moves("", c, "")
		a.delays(time.Hour, isPlacement)
		w.isolate(a, false)
		w.until(time.Minute, "the changes have arrived", func() bool { return b.age(a) < time.Second && c.age(a) < time.Second })
		w.isolate(a, true)
		const want = "app=deleted new=1"
		w.until(time.Minute, "the survivors list them", func() bool { return b.superseded() == want && c.superseded() == want })
		_, err := c.fed().Adopter().Discard(context.Background(), defaultSpace, "", record.Writer{})
		if time.Sleep(5 * time.Second); err != nil || c.superseded() != "" { // virtual
			t.Errorf("after discarding: %q, %v", c.superseded(), err)
		}
		a.put(config("other"), "2")
		w.isolate(a, false)
		w.until(time.Minute, "another change has arrived", func() bool { return c.age(a) < time.Second })
		w.isolate(a, true)
		w.until(time.Minute, "only that is listed", func() bool { return c.superseded() == "other=2" })
		a.refusing(nil)
		w.isolate(a, false)
		w.until(time.Minute, "the home lists them, and each appears once", func() bool {
			return strings.Contains(c.superseded(), "new=1") && b.behind(a) == "" && b.superseded() == want+" other=2"
		})
	})
}

func TestTakeOver_ReplacesAMoveThatItDidNotKnow(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.refusing(func(op *record.Op) error {
			if op.Place != nil {
				w.isolate(a, true)
			}
			return nil
		})
		w.ends(a.tryMove(adoption.MoveOrder{Prefix: "app", To: b.id}, time.Second), "still waiting")
		a.refusing(nil)
		c.takesOver(a, false, "")
		w.isolate(a, false)
		a.awaitHome("app", c)
		w.wantWritable("app", "gamma")
	})
}

func TestTakeOver_KeepsTheWritesOfALostTarget(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		w.isolate(c, true)
		time.Sleep(5 * time.Second) // virtual
		a.delays(time.Hour, importsPlacements)
		w.ends(a.tryMove(adoption.MoveOrder{To: b.id}, time.Second), "still waiting")
		b.put(config("app"), "new")
		time.Sleep(time.Second) // virtual
		w.isolate(b, true)
		if a.takesOver(b, true, ""); a.superseded() != "app=new" {
			t.Errorf("superseded: %q", a.superseded())
		}
	})
}

func TestRetire(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		retire := func(region *site, force bool) error {
			_, err := untilDone(time.Minute, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
				return a.fed().Adopter().Retire(context.Background(), region.id, adoption.RegionOrder{Region: b.id, Principal: "ops", Force: force})
			})
			return err
		}
		for _, s := range w.regions {
			s.place("eu/", a)
		}
		key := instance("key")
		key.Kind = record.KindKV
		a.put(key, "x")
		before, _, _ := state.Get(c.store.pin(), config("app"), 0)
		w.ends(retire(c, true), "this is region alpha, not gamma")
		w.ends(retire(a, false), "kv: 1 in default/default")
		w.isolate(c, true)
		w.ends(retire(a, true), "gamma")
		w.wantWritable("app", "alpha")
		w.isolate(c, false)
		w.until(time.Minute, "the peer responds", func() bool { _, err := a.fed().Admin().Tenants(context.Background(), c.id, ""); return err == nil })
		w.converge(time.Minute)
		w.ends(retire(a, true), "")
		w.ends(retire(a, true), "")
		w.wantWritable("app", "beta")
		w.wantWritable("eu/", "beta")
		w.converge(time.Minute, b, c)
		if c.keptThroughout(&before); b.fed().peers.Find(a.id) != nil || c.fed().peers.Find(a.id) != nil || !a.has(b, config("app"), "old") {
			t.Error("a peer has kept the region, or the region has lost its copy")
		}
		time.Sleep(time.Minute) // virtual
		if got := a.status().GetProblems(); len(got) != 1 || got[0].GetCode() != "retired" {
			t.Errorf("the retired region reports %v", got)
		}
		w.ends(a.joins(invite(t, b)), "")
		b.removesMember(a)
		w.until(time.Minute, "a later removal is no retirement", func() bool { return a.hasProblem("peer-rejects", "beta") })
	})
}

// A rebuilt region recovers its records under new revisions. Those that the new home has adopted and changed since are
// outdated, not lost.
func TestTakeOver_RebuiltHomeListsOnlyWhatWasLost(t *testing.T) {
	for name, lacking := range map[string]bool{"Complete": false, "Lacking": true} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, func(w *world, a, b, c *site) {
				a.put(config("gone"), "x")
				a.put(denyRule, "deny")
				w.converge(time.Minute)
				if lacking {
					w.isolate(b, true)
					a.put(config("app"), "only in gamma")
					w.allShow(config("app"), "only in gamma", c)
				}
				w.isolate(a, true)
				b.takesOver(a, lacking, "")
				b.do(writing(putOf(config("app"), "new"), deletionOf(config("gone")), deletionOf(denyRule)))
				w.heal(b, c)
				a.startsEmpty()
				w.isolate(a, false)
				a.rejoins(b)
				a.finishesHealing()
				a.awaitHome("app", b)
				w.allShow(config("app"), "new", a, b, c)
				time.Sleep(10 * time.Second) // virtual
				if lacking {
					if got := a.superseded(); !strings.Contains(got, "app=only in gamma") {
						t.Errorf("the lost write is not among %q", got)
					}
					return
				}
				if got, problems := a.superseded(), a.status().GetProblems(); got != "" || len(problems) > 0 {
					t.Errorf("the rebuilt region lists %q, and has the problems %v", got, problems)
				}
				w.allShow(denyRule, "", a, b, c)
			})
		})
	}
}

// A healing that an operator ends may have written versions that the new home never had, so none is discarded.
func TestTakeOver_IncompleteHealingListsEveryDifference(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.put(config("gone"), "x")
		w.converge(time.Minute)
		w.isolate(a, true)
		b.takesOver(a, false, "")
		b.do(writing(deletionOf(config("gone"))))
		w.heal(b, c)
		a.startsEmpty()
		w.isolate(a, false)
		w.isolate(c, true)
		a.rejoins(b)
		a.staysFenced("gamma")
		a.acceptsLoss()
		w.isolate(c, false)
		a.awaitHome("app", b)
		time.Sleep(10 * time.Second) // virtual
		if got := a.superseded(); !a.status().GetHealing().GetIncomplete() || !strings.Contains(got, "gone=x") {
			t.Errorf("the region lists %q after the healing %v", got, a.status().GetHealing())
		}
	})
}
