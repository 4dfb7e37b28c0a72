package federation

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testlog"
	"supercluster/upgrade/floor"
)

// withPeers runs a test on three converged regions at the current level. The first is the home of
// the config entry app, which has the value "one".
func withPeers(t *testing.T, test func(t *testing.T, w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		for _, s := range w.regions {
			s.setLevel(record.FeatureLevel)
		}
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		test(t, w, a, b, c)
	})
}

func (s *site) succeeds(err error) {
	s.w.t.Helper()
	if err != nil {
		s.w.t.Fatalf("%s: %v", s.name, err)
	}
}

func (s *site) setLevel(level uint32) { s.store.EditHead(func(h *record.Head) { h.Level = level }) }

// restartAfter stops the regions, changes each, and starts them again.
func restartAfter(change func(*site), all ...*site) {
	for _, s := range all {
		s.servers[0].stop()
		change(s)
	}
	for _, s := range all {
		s.start("n1")
		s.store.Elect("n1")
	}
}

func (s *site) changeAddress() { s.n += 50 }

func (s *site) changeKeys() {
	seed := sha256.Sum256(s.feed)
	s.feed, s.ca = ed25519.NewKeyFromSeed(seed[:]), newAuthority(1000*time.Hour)
}

// loadFenced replaces the rows with a backup and fences the region, as a restore does.
func (s *site) loadFenced(backup *state.Memory) {
	row, _, err := backup.Get(record.FederationKey())
	s.succeeds(err)
	row, _, err = (&state.Restore{Reason: "restored", At: time.Now().UnixNano()}).Row(record.FederationKey(), row)
	s.succeeds(err)
	fenced := backup.Snapshot()
	s.succeeds(fenced.Set(record.FederationKey(), row))
	s.store.Restore(fenced)
}

func (s *site) joins(inv *pb.Invitation) error {
	<-s.fed().peers.Known()
	_, err := s.fed().Admin().Accept(context.Background(), inv, record.Writer{})
	return err
}

func (s *site) invitesNewKeys(o *site) *pb.Invitation {
	s.w.t.Helper()
	inv, err := s.fed().Admin().InviteNewKeys(context.Background(), o.id, 0, record.Writer{})
	s.succeeds(err)
	return inv
}

func (s *site) hasProblem(code, region string) bool {
	return slices.ContainsFunc(s.status().GetProblems(), func(p *pb.FederationProblem) bool { return p.GetCode() == code && p.GetRegion() == region })
}

func (s *site) awaitApp(home *site, value string) {
	s.w.t.Helper()
	s.w.until(time.Minute, s.name+" has app="+value, func() bool { return s.has(home, config("app"), value) })
}

func (s *site) awaitFence(fence pb.Fence) {
	s.w.t.Helper()
	s.w.until(time.Minute, fmt.Sprint(s.name, " has ", fence), func() bool { return s.status().GetFence() == fence })
}

func (s *site) awaitAddresses(o *site) {
	s.w.t.Helper()
	s.w.until(25*time.Second, s.name+" has the addresses of "+o.name, func() bool {
		p := s.fed().peers.Find(o.id)
		link, _ := s.fed().uplinks.Status(o.id)
		return p != nil && slices.Equal(p.Doc.GetAddresses(), o.addresses()) && slices.Equal(p.Doc.GetProbeAddresses(), o.addresses()) &&
			link.Address == o.addresses()[0]
	})
}

func TestMove_Restored(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		backup := a.store.pin()
		_, err := a.fed().Admin().Rename(t.Context(), "renamed", record.Writer{})
		a.succeeds(err)
		a.put(config("app"), "two")
		w.converge(5 * time.Second)
		a.onHeal(func() error { return fault.New(fault.Exhausted, "the disk is full") })
		a.store.ahead.Store(int64(-30 * time.Minute))
		restartAfter(func(*site) { a.changeAddress(); a.loadFenced(backup) }, a)
		b.awaitAddresses(a)
		if name, fence := b.fed().peers.Name(a.id), a.status().GetFence(); name != "renamed" || fence != pb.Fence_FENCE_HEALING {
			t.Errorf("the region is named %q and has %v", name, fence)
		}
		a.fed().cfg.Forward = func(context.Context, *ForwardedCall) ([]byte, error) { return nil, nil }
		if _, err := b.fed().Homes().Forward(t.Context(), a.id, &ForwardedCall{Tenant: 1}); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "is fenced") {
			t.Errorf("a call to a healing region: %v", err)
		}
		a.onHeal(func() error { return nil })
		a.awaitFence(pb.Fence_FENCE_NONE)
		a.put(config("app"), "three")
		c.awaitApp(a, "three")
		c.awaitAddresses(a)
	})
}

func TestMove_TwoFencedRegions(t *testing.T) {
	withPeers(t, func(_ *testing.T, w *world, a, b, _ *site) {
		backups := map[*site]*state.Memory{a: a.store.pin(), b: b.store.pin()}
		for s := range backups {
			s.put(instance("web/1"), "later")
			s.onHeal(func() error { return fault.New(fault.Exhausted, "the disk is full") })
		}
		w.converge(5 * time.Second)
		restartAfter(func(s *site) { s.changeAddress(); s.loadFenced(backups[s]) }, a, b)
		a.awaitAddresses(b)
		b.awaitAddresses(a)
	})
}

func TestReplaceKeys_WithARestore(t *testing.T) {
	withPeers(t, func(_ *testing.T, w *world, a, b, c *site) {
		backup := a.store.pin()
		a.put(config("app"), "two")
		w.converge(5 * time.Second)
		restartAfter(func(*site) { a.changeKeys(); a.changeAddress(); a.loadFenced(backup) }, a)
		a.succeeds(a.joins(b.invitesNewKeys(a)))
		a.succeeds(a.joins(c.invitesNewKeys(a)))
		a.awaitFence(pb.Fence_FENCE_NONE)
		a.awaitApp(a, "two")
		w.converge(time.Minute)
	})
}

func TestReplaceKeys_WithARebuild(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, c *site) {
		a.servers[0].stop()
		a.changeKeys()
		a.changeAddress()
		a.startsEmpty()
		w.isolate(a, false)
		if _, err := b.fed().Admin().AcceptNewKeys(t.Context(), a.id, invite(t, a), record.Writer{}); !fault.Is(err, fault.Conflict) {
			t.Errorf("an invitation from a region that does not know its old key: %v", err)
		}
		inv := b.invitesNewKeys(a)
		if err := a.joins(inv); !fault.Is(err, fault.Conflict) {
			t.Errorf("an unknown old key without consent: %v", err)
		}
		_, err := a.fed().Admin().AcceptNewKeys(t.Context(), a.id, inv, record.Writer{})
		a.succeeds(err)
		a.awaitFence(pb.Fence_FENCE_HEALING)
		a.succeeds(a.joins(c.invitesNewKeys(a)))
		a.awaitFence(pb.Fence_FENCE_NONE)
		a.awaitApp(a, "one")
		w.converge(time.Minute)
	})
}

func TestReplaceKeys_PeerIsRestored(t *testing.T) {
	withPeers(t, func(_ *testing.T, w *world, a, b, c *site) {
		backup := b.store.pin()
		restartAfter((*site).changeKeys, a)
		a.succeeds(a.joins(b.invitesNewKeys(a)))
		a.succeeds(a.joins(c.invitesNewKeys(a)))
		time.Sleep(time.Second)
		w.converge(time.Minute)
		restartAfter(func(*site) { b.loadFenced(backup) }, b)
		b.awaitFence(pb.Fence_FENCE_NONE)
		a.put(config("app"), "two")
		b.awaitApp(a, "two")
		b.awaitAddresses(a)
	})
}

func TestPeer_CannotBecomeAGroup(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, _ *site) {
		time.Sleep(5 * time.Second) // virtual; the peers store each other's own documents
		restartAfter(func(s *site) { s.group = &pb.Group{Members: []string{idText(a.id), idText(b.id)}} }, a)
		w.converge(15 * time.Second)
		a.rename("renamed")
		time.Sleep(15 * time.Second) // virtual
		if !b.calls(a, "renamed") {
			t.Fatal("the new document has not arrived")
		}
		if b.fed().peers.IsGroup(a.id) {
			t.Error("the peer counts as a group")
		}
		b.succeeds(b.fed().Adopter().CheckLeaving(a.id, 0))
	})
}

func TestPeer_TooOld(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const steps = "upgrade it to 0.5.0"
		var log testlog.Buffer
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		w.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		a, old, stranger := w.region("alpha"), w.region("beta"), w.region("gamma")
		w.mesh(a, old)
		restartAfter(func(s *site) { s.release = floor.Level - 1 }, old, stranger)

		time.Sleep(3 * time.Minute) // virtual
		if !a.hasProblem("peer-too-old", "beta") {
			t.Errorf("the new region reports %v", a.status().GetProblems())
		}
		if s, _ := old.fed().uplinks.Status(a.id); !strings.Contains(fmt.Sprint(s.Err), steps) {
			t.Errorf("the link of the old region has the error %v", s.Err)
		}
		logged := regexp.MustCompile(`rejected a connection.* error="a region on release`).FindAllString(log.String(), -1)
		if len(logged) != 1 {
			t.Errorf("want the refusal in the log once, got %q", logged)
		}
		for name, err := range map[string]error{"old": stranger.joins(invite(t, a)), "new": a.joins(invite(t, stranger))} {
			if f, ok := fault.As(err); !ok || f.Kind != fault.Unsupported || !strings.Contains(f.Message, steps) {
				t.Errorf("the %s region joins: %v", name, err)
			}
		}

		restartAfter(func(s *site) { s.release = floor.Level }, old)
		w.until(time.Minute, "the link returns", func() bool { return len(a.fed().uplinks.Up()) == 1 })
	})
}
