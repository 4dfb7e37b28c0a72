//go:build integration

package federation

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
)

// The namespace `default` is federated in these tests, and this one is not.
const localNamespace = 77

// withHost is withRecovery, where the first region hosts the group.
func withHost(t *testing.T, fn func(t *testing.T, w *world, a, b, c *site)) {
	withRecovery(t, func(t *testing.T, w *world, a, b, c *site) {
		a.hosts, a.founder = true, true
		a.restarts()
		a.isListedBy(2, b, c)
		fn(t, w, a, b, c)
	})
}

func (s *site) restarts() {
	s.comesBack(s.store.pin())
	s.w.isolate(s, false)
	s.awaitsStart()
}

// isListedBy waits until some regions have a list in which s has a number of peers.
func (s *site) isListedBy(peers int, some ...*site) {
	s.w.t.Helper()
	s.w.until(time.Minute, "the list of peers", func() bool {
		return !slices.ContainsFunc(some, func(o *site) bool {
			signed := o.fed().peers.Find(s.id).Doc.GetSetup().GetSignedPeers()
			list, _ := s.fed().peers.OpenPeerList(signed)
			return len(list.Peers()) != peers || !bytes.Equal(signed, s.fed().peers.SignedPeers())
		})
	})
	time.Sleep(2 * time.Second) // virtual
}

func (s *site) hasNoPeers() {
	s.w.t.Helper()
	time.Sleep(20 * time.Second) // virtual
	if peers, _ := s.fed().peers.List(); len(peers) > 0 {
		s.w.t.Fatalf("%s trusts %s", s.name, peers[0].Doc.GetName())
	}
}

func (s *site) reportsEmpty(text string) {
	s.w.t.Helper()
	if p := s.status().GetProblems(); len(p) == 0 || p[0].GetCode() != outdated.ProblemEmpty || !strings.Contains(p[0].GetSummary(), text) {
		s.w.t.Errorf("the problems are %v, want one with %q", p, text)
	}
}

// servesKeys checks whether the gate lets a put, a delete, a grant and a read pass.
func (me *server) servesKeys(namespace uint32, want bool) {
	me.w.t.Helper()
	ctx, gate, key := me.w.t.Context(), me.fed.Gate(), record.KVKey(1, namespace, "lock")
	grant := &record.Grant{Lease: record.LeaseKey{Tenant: 1, Namespace: namespace}}
	txn := func(op record.TxnOp) record.Op {
		return record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData, Else: []record.TxnOp{op}}}
	}
	for what, err := range map[string]error{
		"put":    gate.AwaitPeers(ctx, txn(record.TxnOp{Type: record.TxnPut, Key: key})),
		"delete": gate.AwaitPeers(ctx, txn(record.TxnOp{Type: record.TxnDeleteRange, Range: key.Until("")})),
		"grant":  gate.AwaitPeers(ctx, record.Op{Type: record.OpGrant, Grant: grant}),
		"read":   gate.AwaitKeys(ctx, 1, namespace),
	} {
		if want && err != nil || !want && !fault.Is(err, fault.Unavailable) {
			me.w.t.Errorf("%s in namespace %d returned %v; served: want %t", what, namespace, err, want)
		}
	}
}

func TestRejoin_WipedRegionOfThreeNodes(t *testing.T) {
	withHost(t, func(t *testing.T, w *world, a, b, c *site) {
		b.changesDocument(func(doc *pb.Region) { doc.Name = "renamed" })
		others := []*server{a.start("n2"), a.start("n3")}
		w.converge(15 * time.Second)
		for _, node := range others {
			node.stop()
		}
		a.startsEmpty()
		a.start("n2")
		a.start("n3")
		a.store.Elect("n3")
		w.isolate(a, false)
		w.until(15*time.Second, "the healing", func() bool {
			_, incarnation := a.fed().peers.Self()
			phase, _ := a.fed().Gate().Phase()
			return incarnation == 2 && phase == outdated.Current
		})
		w.allShow(denyRule, "deny", a, b, c)
		if got := a.fed().peers.RuleName(b.id); got != "beta" {
			t.Errorf("rules refer to the peer as %q, want the name with which it joined", got)
		}
		others[0].servesKeys(1, true)
		a.isListedBy(2, b, c)
	})
}

func (s *site) changesDocument(change func(*pb.Region)) {
	s.w.t.Helper()
	_, err := s.fed().peers.ChangeSelf(s.w.t.Context(), record.Writer{Actor: "ada"}, func(doc *pb.Region) error { change(doc); return nil })
	s.succeeds(err)
}

// The removed peer and one that has missed the removal agree with each other, and arrive first.
func TestRejoin_RemovedPeerIsNeverTrusted(t *testing.T) {
	withHost(t, func(t *testing.T, w *world, a, stale, removed *site) {
		informed := w.region("delta")
		informed.reachCurrentLevel()
		w.mesh(a, informed)
		a.isListedBy(3, stale, removed, informed)
		w.isolate(stale, true)
		w.isolate(removed, true)
		a.succeeds(a.fed().Admin().RemovePeer(t.Context(), removed.name, record.Writer{}))
		a.isListedBy(2, informed)

		a.startsEmpty()
		w.heal(stale, removed)
		w.heal(a, stale)
		w.heal(a, removed)
		a.hasNoPeers()
		a.reportsEmpty("reached it: delta")

		a.refuses(func(op *record.Op) error {
			if op.Peer != nil && op.Peer.RegionID == informed.id {
				w.cut(a, informed) // the healing finds only the old copy
			}
			if doc := new(pb.Region); op.Peer != nil && op.Peer.RegionID == removed.id && proto.Unmarshal(op.Peer.Value, doc) == nil {
				if len(doc.GetFeedKey()) > 0 {
					t.Error("the key of the removed peer was stored")
				}
			}
			return nil
		})
		w.heal(a, informed)
		w.until(time.Minute, "the old copy", func() bool { return a.fed().peers.Federated(1, 1) })
		a.refuses(nil)
		w.heal(a, informed)
		a.finishesHealing()
		if a.fed().peers.Find(removed.id) != nil || a.fed().peers.Find(stale.id) == nil {
			t.Error("the peers differ from the newest list")
		}
	})
}

func TestRejoin_SinglePeerIsTrustedOnlyInDev(t *testing.T) {
	for _, dev := range []bool{false, true} {
		withHost(t, func(t *testing.T, w *world, a, b, c *site) {
			a.succeeds(a.fed().Admin().RemovePeer(t.Context(), c.name, record.Writer{}))
			a.isListedBy(1, b)
			a.wiped = dev
			a.startsEmpty()
			if dev {
				time.Sleep(20 * time.Second) // virtual
				a.servers[0].servesKeys(1, false)
			}
			w.isolate(a, false)
			if !dev {
				a.hasNoPeers()
				a.reportsEmpty("no second former peer")
				a.rejoins(b)
			}
			w.until(15*time.Second, "the peer", func() bool { return a.fed().peers.Find(b.id) != nil })
			a.finishesHealing()
			w.allShow(denyRule, "deny", a)
		})
	}
}

func TestRejoin_GroupVouchesForAnAbsentPeer(t *testing.T) {
	for _, members := range []string{"a b c", "a b c absent", "a b absent", "b c"} {
		t.Run(members, func(t *testing.T) {
			withHost(t, func(_ *testing.T, w *world, a, b, c *site) {
				absent, group := w.region("delta"), w.region("epsilon")
				group.group = &pb.Group{}
				for name, s := range map[string]*site{"a": a, "b": b, "c": c, "absent": absent} {
					if slices.Contains(strings.Fields(members), name) {
						group.group.Members = append(group.group.Members, idText(s.id))
					}
				}
				w.hosts.Store(group.id, b.id)
				group.restarts()
				for _, s := range []*site{absent, group} {
					s.reachCurrentLevel()
					w.mesh(a, s)
				}
				time.Sleep(10 * time.Second) // virtual
				a.isListedBy(4, b, c, absent, group)
				a.startsEmpty()
				for _, s := range []*site{b, c, group} {
					w.heal(a, s)
				}
				a.hasNoPeers()
				if members == "a b c" {
					w.until(15*time.Second, "the peers", func() bool { return a.fed().peers.Find(b.id) != nil })
					return
				}
				a.hasNoPeers()
				a.reportsEmpty("reached it: delta")
			})
		})
	}
}

func TestRejoin_OnlyIfWanted(t *testing.T) {
	for _, how := range []string{"no consent", "unfenced"} {
		t.Run(how, func(t *testing.T) {
			withHost(t, func(_ *testing.T, w *world, a, b, _ *site) {
				a.hosts = how != "no consent"
				a.startsEmpty()
				if a.hosts {
					w.heal(a, b)
					a.servers[0].reachesPhase(outdated.Empty)
					a.acceptsLoss()
				}
				w.isolate(a, false)
				a.hasNoPeers()
				a.servers[0].servesKeys(1, true)
			})
		})
	}
}

func TestRejoin_AfterTheProbation(t *testing.T) {
	withHost(t, func(_ *testing.T, w *world, a, b, _ *site) {
		a.startsEmpty()
		a.put(config("app/x"), "1")
		a.put(config("app/x"), "2")
		time.Sleep(11 * time.Minute) // virtual
		a.servers[0].reachesPhase(outdated.Current)
		w.heal(a, b)
		a.servers[0].reachesPhase(outdated.Empty)
		a.servers[0].servesKeys(1, false)
		w.isolate(a, false)
		w.until(15*time.Second, "the peer", func() bool { return a.fed().peers.Find(b.id) != nil })
		a.finishesHealing()
	})
}

// A region that is not listed, or lacks the listed key, is no witness, even with a genuine list.
func TestRejoin_RejectsOtherCallers(t *testing.T) {
	withHost(t, func(t *testing.T, w *world, a, b, _ *site) {
		stranger, namesake := w.region("delta"), w.cloneOf(b)
		namesake.feed = stranger.feed
		namesake.start("n1")
		namesake.store.Elect("n1")
		known := b.fed().peers.Find(a.id)
		a.startsEmpty()
		w.isolate(namesake, true)
		for _, caller := range []*site{stranger, namesake} {
			w.heal(a, caller)
			if !caller.fed().admission.ReturnPeerList(t.Context(), known, 0) {
				t.Errorf("the call of %s was accepted", caller.name)
			}
		}
		w.heal(a, b)
		rng := rand.New(rand.NewPCG(9, 6))
		for range 20 {
			damaged := &peering.Peer{ID: a.id, Doc: proto.CloneOf(known.Doc)}
			signed := damaged.Doc.GetSetup().GetSignedPeers()
			at := rng.IntN(len(signed))
			if rng.IntN(2) == 0 {
				signed[at] ^= 1 << rng.IntN(8)
			} else {
				damaged.Doc.Setup.SignedPeers = signed[:at]
			}
			time.Sleep(1100 * time.Millisecond) // virtual; handshakes are limited
			if !b.fed().admission.ReturnPeerList(t.Context(), damaged, 0) {
				t.Errorf("a damaged list was accepted: %x", damaged.Doc.GetSetup().GetSignedPeers())
			}
		}
	})
}

func TestKeys_NewRegion(t *testing.T) {
	for _, old := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, time.Millisecond)
			defer w.close()
			a := w.plan("a")
			a.founder, a.hosts, a.old = true, true, old
			node, began := a.start("n1"), time.Now()
			a.store.Elect("n1")
			node.servesKeys(1, !old)
			if !old {
				if took := time.Since(began); took < 5*time.Second || took > 6*time.Second {
					t.Errorf("keys were served after %v, want 5 s", took)
				}
				return
			}
			a.put(config("app/a"), "1")
			a.put(config("app/a"), "2")
			time.Sleep(11 * time.Minute) // virtual
			node.servesKeys(1, false)
			a.reportsEmpty("more than a day old")
			a.acceptsLoss()
			node.servesKeys(1, true)
		})
	}
}

func TestKeys_RestoredRegion(t *testing.T) {
	withHost(t, func(t *testing.T, w *world, a, b, c *site) {
		node, backup := a.servers[0], a.store.pin()
		a.startsFromBackup(backup)
		time.Sleep(time.Minute) // virtual
		node.servesKeys(1, false)
		node.servesKeys(localNamespace, false)

		w.heal(a, b)
		w.until(time.Minute, "the first peer", func() bool { return len(a.status().GetRecovery().GetAwaited()) == 1 })
		node.servesKeys(1, false)
		node.servesKeys(localNamespace, true)

		w.heal(a, c)
		a.finishesHealing()
		node.servesKeys(1, true)
	})
}

// The hold is not among the settings that a healing recovers.
func TestKeys_HomeIsAGroup(t *testing.T) {
	withHost(t, func(t *testing.T, w *world, a, _, c *site) {
		c.group = &pb.Group{Members: []string{idText(a.id)}}
		w.hosts.Store(c.id, a.id)
		c.restarts()
		a.knows(c)
		a.federate(c)
		time.Sleep(10 * time.Second) // virtual
		a.startsEmpty()
		w.isolate(a, false)
		if wait.Until(time.Minute, 5*time.Millisecond, func() bool { return a.fed().Gate().AwaitKeys(t.Context(), 1, 1) == nil }) {
			t.Fatal("the region served the keys")
		}
		a.servers[0].reachesPhase(outdated.Current)
		a.servers[0].servesKeys(localNamespace, true)
	})
}

func TestKeys_CutOffRegionThatRestarts(t *testing.T) {
	withHost(t, func(_ *testing.T, _ *world, a, _, _ *site) {
		a.comesBack(a.store.pin())
		a.servers[0].servesKeys(localNamespace, true)
		a.servers[0].servesKeys(1, true)
	})
}
