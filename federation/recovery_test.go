package federation

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"supercluster/federation/link"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
)

// history returns nil for the regions of other tests, which add their peers one side at a time.
func (s *site) history() func() string {
	if !s.founder {
		return nil
	}
	return func() string { return "history" }
}

func (me *server) reachesPhase(want outdated.Phase) {
	me.w.t.Helper()
	var got outdated.Phase
	if !wait.Until(time.Minute, 5*time.Millisecond, func() bool { got, _ = me.fed.Gate().Phase(); return got == want }) {
		me.w.t.Fatalf("%s/%s is in phase %d, want %d", me.name, me.node, got, want)
	}
}

// gatedPut writes as the API does.
func (me *server) gatedPut(k record.Key) error {
	op := record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnPut, Key: k}}}}
	if err := me.fed.Gate().AwaitPeers(me.w.t.Context(), op); err != nil {
		return err
	}
	_, err := me.store.apply(op)
	return err
}

func TestGate_FormerHomeAcknowledgesNothing(t *testing.T) {
	for _, event := range []string{"restart", "majority"} {
		t.Run(event, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
				follower := a.start("n2")
				follower.reachesPhase(outdated.Current)
				w.isolate(a, true)
				if event == "majority" {
					a.store.Elect("")
				}
				time.Sleep(20 * time.Second) // virtual
				b.takesOver(a, true, "")
				if event == "restart" {
					follower.stop()
					a.comesBack(a.store.pin())
					a.start("n2")
				}
				a.store.Elect("n1")
				time.AfterFunc(1500*time.Millisecond, func() { w.isolate(a, false) })
				if err := follower.gatedPut(config("app/late")); !fault.Is(err, fault.NotHome) {
					t.Errorf("the write returned %v, want not-home", err)
				}
			})
		})
	}
}

func TestGate_NoPeerResponds(t *testing.T) {
	withRecovery(t, func(t *testing.T, _ *world, a, _, _ *site) {
		node, began := a.servers[0], time.Now()
		a.comesBack(a.store.pin())
		if err := node.gatedPut(config("app/b")); err != nil || time.Since(began) > 6*time.Second {
			t.Fatalf("the write returned %v after %v", err, time.Since(began))
		}
		node.reachesPhase(outdated.Current)
		node.fed.Gate().Suspect(t.Context()) // the write has not accepted the data
		node.reachesPhase(outdated.Unconfirmed)

		a.comesBack(a.store.pin())
		node.reachesPhase(outdated.Unconfirmed)
		node.fed.Gate().Suspect(t.Context())
		if err := node.gatedPut(config("app/c")); err != nil {
			t.Fatal(err)
		}
		if p := a.status().GetProblems(); len(p) == 0 || p[0].GetCode() != outdated.ProblemUnconfirmed {
			t.Errorf("problems: %v", p)
		}
		a.acceptsLoss()
		node.reachesPhase(outdated.Current)
	})
}

func TestGate_TakeoverAcceptsUndisputedData(t *testing.T) {
	for _, disputed := range []bool{false, true} {
		withRecovery(t, func(t *testing.T, _ *world, a, b, _ *site) {
			b.comesBack(b.store.pin())
			node := b.servers[0]
			node.reachesPhase(outdated.Unconfirmed)
			if disputed {
				node.fed.Gate().Suspect(t.Context())
			}
			time.Sleep(20 * time.Second) // virtual
			b.takesOver(a, true, "")
			if got := node.fed.Gate().Unverified(); got != disputed {
				t.Errorf("disputed is %t, but unverified is %t", disputed, got)
			}
		})
	}
}

// The deny belongs to another region, so the end of the fence does not bring it back.
func TestGate_WaitsForImports(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		backup := b.store.pin()
		a.put(denyRule, "deny more")
		w.converge(15 * time.Second)
		b.startsFromBackup(backup)
		node, until := b.servers[0], time.Now().Add(20*time.Second)
		b.store.mu.Lock()
		b.store.refuse = func(op *record.Op) error {
			if op.Type == record.OpImport && len(op.Import.Records) > 0 {
				time.Sleep(min(time.Until(until), 8*time.Second)) // virtual
			}
			return nil
		}
		b.store.mu.Unlock()
		node.reachesPhase(outdated.Healing)
		w.isolate(b, false)
		node.reachesPhase(outdated.Current)
		if rec, _, err := state.Get(b.store.pin(), denyRule, 0); err != nil || string(rec.Value) != "deny more" {
			t.Errorf("clients would receive %q (%v)", rec.Value, err)
		}
	})
}

func TestGate_PeersDialAnEmptyRegion(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		a.founder = true
		a.startsEmpty()
		node := a.servers[0]
		node.reachesPhase(outdated.New)
		w.isolate(a, false)
		node.reachesPhase(outdated.Empty)
		a.comesBack(a.store.pin())
		node.reachesPhase(outdated.Empty)
		if p := a.status().GetProblems(); len(p) != 1 || p[0].GetCode() != outdated.ProblemEmpty {
			t.Errorf("problems: %v", p)
		}
		w.isolate(a, false)
		a.rejoins(b)
		node.reachesPhase(outdated.Current)
		if a.status().GetIncarnation() < 2 {
			t.Error("the gate opened before the region had healed")
		}
	})
}

func TestGate_NewRegion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Millisecond)
		defer w.close()
		a := w.plan("a")
		a.founder = true
		first, second := a.start("n1"), a.start("n2")
		a.store.Elect("n1")
		if !first.fed.Gate().Enroll(t.Context(), "edge") || second.fed.Gate().Enroll(t.Context(), "edge") {
			t.Error("a client must be unknown exactly once")
		}
		if !first.fed.Gate().Blank() {
			t.Error("the region does not wait for former peers")
		}
		stranger := link.Config{Client: first.fed.cfg.Link.Client, Server: &tls.Config{
			VerifyConnection: func(tls.ConnectionState) error { return errors.New("untrusted") },
		}}
		first.fed.Gate().Observe(&stranger)
		if stranger.Server.VerifyConnection(tls.ConnectionState{}) == nil {
			t.Error("a stranger was accepted")
		}
		a.refuses(func(*record.Op) error { return context.DeadlineExceeded })
		first.fed.Gate().Enroll(t.Context(), "unlucky")
		a.refuses(nil)

		time.Sleep(11 * time.Minute)      // virtual
		second.reachesPhase(outdated.New) // nobody has used it
		if first.fed.Gate().Blank() || second.fed.Gate().Enroll(t.Context(), "unlucky") {
			t.Error("the region still waits for peers, or has forgotten a client")
		}
		a.put(config("app/a"), "1")
		a.put(config("app/a"), "2")
		time.Sleep(10 * time.Minute) // virtual
		second.reachesPhase(outdated.Current)
		a.start("n3").reachesPhase(outdated.Current)
	})
}

func (s *site) refuses(refuse func(*record.Op) error) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.refuse = refuse
}

// A directory that was copied right after the first join still has the record of a new region.
func TestGate_OldCopyOfANewRegion(t *testing.T) {
	withRecovery(t, func(t *testing.T, _ *world, a, _, _ *site) {
		key := record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "founding"}
		put := record.TxnOp{Type: record.TxnPut, Key: key, Value: []byte(`{"history":"history"}`)}
		if _, err := a.store.apply(record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: key.Shard, Then: []record.TxnOp{put}}}); err != nil {
			t.Fatal(err)
		}
		a.founder = true
		a.comesBack(a.store.pin())
		a.servers[0].reachesPhase(outdated.Unconfirmed)
	})
}

func TestGate_AbsenceEndsTheConfirmation(t *testing.T) {
	withRecovery(t, func(_ *testing.T, w *world, a, _, _ *site) {
		a.servers[0].reachesPhase(outdated.Current)
		w.isolate(a, true)
		a.store.Elect("")
		time.Sleep(5 * time.Second) // virtual
		a.store.Elect("n1")
		a.servers[0].reachesPhase(outdated.Unconfirmed)
	})
}

func TestRemoved_OnlyIfAPeerConfirmsIt(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		node := a.servers[0]
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = node.fed.WatchRemoval(ctx) }()
		c.startsEmpty()
		w.isolate(c, false)
		w.isolate(b, true)
		time.Sleep(time.Minute) // virtual
		if node.fed.Removed() {
			t.Fatal("a silent peer and an empty one count as a removal")
		}
		if err := b.servers[0].fed.Admin().RemovePeer(ctx, a.name, record.Writer{}); err != nil {
			t.Fatal(err)
		}
		w.isolate(b, false)
		time.Sleep(time.Minute) // virtual
		if node.fed.Removed() {
			t.Fatal("a region that nobody has taken over gives up its proxies")
		}
		b.takesOver(a, true, "")
		wait.For(t, time.Minute, "the removal", node.fed.Removed)
		w.isolate(b, true)
		time.Sleep(time.Minute) // virtual
		if !node.fed.Removed() {
			t.Error("the region forgets its removal while the peer is down")
		}
	})
}

func TestRemoved_DependsOnTheStateAtTheRemoval(t *testing.T) {
	for name, lost := range map[string]bool{"a lost region that is not a home": true, "a working region that was once taken over": false} {
		t.Run(name, func(t *testing.T) {
			withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
				removed, others := c, []*site{a, b}
				if !lost {
					removed, others = a, []*site{b, c}
				}
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				go func() { _ = removed.fed().WatchRemoval(ctx) }()
				w.isolate(removed, true)
				time.Sleep(20 * time.Second) // virtual
				if !lost {
					b.takesOver(a, true, "")
					w.isolate(a, false)
					w.until(time.Minute, "the return", func() bool { return b.fed().silentFor(a.id)+c.fed().silentFor(a.id) < 2*time.Second })
				}
				for _, s := range others {
					s.succeeds(s.fed().Admin().RemovePeer(ctx, removed.name, record.Writer{}))
				}
				w.isolate(removed, false)
				if got := wait.Until(time.Minute, time.Second, removed.fed().Removed); got != lost {
					t.Errorf("it gives up its proxies: %t", got)
				}
			})
		})
	}
}
