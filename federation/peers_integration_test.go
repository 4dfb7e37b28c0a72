//go:build integration

package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

func TestRemovedPeer_GetsNothingThroughRelays(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		a.audience("beta", "gamma")
		a.put(instance("web/1"), "one")
		w.cut(a, c) // the relay is already in use at the removal
		w.converge(30 * time.Second)
		a.succeeds(a.fed().Admin().RemovePeer(t.Context(), "gamma", record.Writer{}))
		a.put(config("app"), "two")
		a.put(instance("web/1"), "two")
		later, err := a.fed().Admin().SetChannel(t.Context(), &pb.Channel{Name: "later", Class: "config"}, record.Writer{})
		if err != nil || len(later.GetAudience()) != 0 {
			t.Fatalf("a channel for every peer: %v, %v", later, err)
		}
		w.heal(a, c)
		b.awaitApp(a, "two")
		time.Sleep(time.Minute)
		if !c.has(a, config("app"), "one") || !c.has(a, instance("web/1"), "one") {
			t.Fatalf("the removed region must keep exactly what it had, but has %v", c.shown(a))
		}
		if !c.hasProblem("peer-rejects", "alpha") {
			t.Errorf("the removed region reports %v", c.status().GetProblems())
		}

		c.succeeds(c.joins(invite(t, a)))
		c.awaitApp(a, "two")
		w.converge(30 * time.Second)
		channels, err := a.fed().Admin().ChannelList()
		a.succeeds(err)
		for _, s := range channels {
			want := map[string]string{"endpoints": "beta,gamma"}[s.GetChannel().GetClass()]
			if s.GetOwn() && strings.Join(s.GetChannel().GetAudience(), ",") != want {
				t.Errorf("want the audience %q: %v", want, s.GetChannel())
			}
		}
	})
}

func TestRemovedPeer_BeforeTheUpgrade(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		restartAfter(func(*site) {
			a.setLevel(record.LevelHardened)
			a.store.Do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: c.id, Removed: true}})
			if docs, err := state.Channels(a.store.pin()); err != nil || len(docs[0].Audience) > 0 {
				t.Errorf("a removal at level 6 has changed the channels: %v, %v", docs, err)
			}
			a.setLevel(record.FeatureLevel)
			if outdated, err := state.AudiencesOutdated(a.store.pin(), a.id); !outdated {
				t.Errorf("the audiences count as current: %v", err)
			}
		}, a)
		time.Sleep(time.Second)
		a.succeeds(a.fed().RewriteOwnDocument(t.Context(), record.Writer{})) // as upgrade.Steps does
		a.put(config("app"), "two")
		b.awaitApp(a, "two")
		time.Sleep(time.Minute)
		if !c.has(a, config("app"), "one") {
			t.Errorf("the removed region has %v", c.shown(a))
		}
	})
}

func TestReplaceKeys(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		if err := a.joins(b.invitesNewKeys(a)); !fault.Is(err, fault.Conflict) {
			t.Errorf("unchanged keys: %v", err)
		}
		shown, _, err := state.Get(b.store.pin(), config("app"), 0)
		b.succeeds(err)
		backup := a.store.pin()
		w.isolate(c, true)
		for i := range 30 { // several batches in the log of the relay, signed with the old key
			a.put(config(fmt.Sprint("big/", i)), strings.Repeat("x", 40<<10))
		}
		w.converge(15*time.Second, a, b)
		restartAfter((*site).changeKeys, a)
		w.until(time.Minute, "both sides report it", func() bool { return b.hasProblem("peer-keys", "alpha") && a.hasProblem("peer-rejects", "beta") })
		for _, err := range []error{a.joins(invite(t, b)), b.joins(invite(t, a))} {
			if !fault.Is(err, fault.Exists) {
				t.Errorf("without consent: %v", err)
			}
		}
		other := b.invitesNewKeys(c)
		other.ReplacedKey = nil
		if err := a.joins(other); !fault.Is(err, fault.Denied) {
			t.Errorf("with consent for another peer: %v", err)
		}
		a.succeeds(a.joins(b.invitesNewKeys(a)))
		w.heal(a, c)
		_, err = c.fed().Admin().AcceptNewKeys(t.Context(), a.id, invite(t, a), record.Writer{})
		c.succeeds(err)
		w.cut(a, c)
		w.heal(b, c)
		w.converge(time.Minute)
		if now, _, err := state.Get(b.store.pin(), config("app"), 0); err != nil || now.ModifyRevision != shown.ModifyRevision {
			t.Errorf("the record was hidden or rewritten: %v, %v", now, err)
		}

		w.heal(a, c)
		restartAfter(func(*site) { a.loadFenced(backup) }, a)
		a.awaitFence(pb.Fence_FENCE_NONE)
		w.converge(time.Minute)
		if n := len(a.shown(a)); n != 31 {
			t.Errorf("%d of 31 records after healing", n)
		}
	})
}
