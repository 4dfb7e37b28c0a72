package federation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/removal"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func (s *site) awaitProblems(codes ...string) {
	s.w.t.Helper()
	s.w.until(15*time.Second, fmt.Sprint(s.name, " reports exactly ", codes), func() bool {
		return slices.EqualFunc(s.status().GetProblems(), codes, func(p *pb.FederationProblem, code string) bool { return p.GetCode() == code })
	})
}

func TestOutage_FromACutLinkToTheReturnOfTheHome(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		w.cut(a, b)
		b.awaitProblems("link-down")
		if cause := a.fed().Homes().Isolation(); cause != "" {
			w.t.Errorf("a region with one working peer %s", cause)
		}
		w.isolate(a, true)
		w.until(4*time.Second, "the warning", func() bool { return a.fed().Homes().Isolation() != "" })
		deny := config("web")
		deny.Kind = record.KindIntention
		a.put(deny, "deny")
		b.awaitProblems("home-down")
		_, err := b.fed().Homes().Forward(context.Background(), a.id, &ForwardedCall{Tenant: 1})
		if e, ok := fault.As(err); !ok || !strings.Contains(e.Hint, "`supercluster region adopt alpha`") {
			w.t.Errorf("a write fails with %v", err)
		}
		a.awaitProblems("peer-down", "peer-down")
		b.takesOver(a, false, "")
		b.awaitProblems("region-taken-over")
		c.awaitProblems("region-taken-over")
		w.isolate(a, false)
		b.awaitProblems("superseded-records")
		if p := b.status().GetProblems()[0]; !strings.Contains(p.GetSummary(), "protections (intention: 1)") {
			w.t.Errorf("the new home reports %v", p)
		}
		b.put(deny, "deny")
		b.awaitProblems()
	})
}

func TestRemoval_GrantAndOutcomes(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(a.invitesMember("default"))
		w.awaitMembers(a, b, c)
		w.converge(time.Minute)
		wantGrant := func(from [16]byte, want bool) {
			t.Helper()
			if got, err := b.fed().removalGrant(t.Context(), from, c.id); err != nil || got.Applies != want {
				t.Errorf("got %+v, %v, want %t", got, err, want)
			}
		}
		wantOutcome := func(want string) {
			t.Helper()
			w.until(time.Minute, "the outcome "+want, func() bool {
				got, err := a.fed().Admin().RemoveInPeers(t.Context(), c.id, false, &pb.ForwardedCall{})
				return err == nil && len(got) == 1 && got[0].GetState() == want
			})
		}
		wantGrant(a.id, false)
		c.servers[0].stop()
		time.Sleep(time.Second)
		wantGrant(a.id, true)
		wantGrant([16]byte{99}, false)

		a.succeeds(a.fed().Admin().RemovePeer(t.Context(), "gamma", byAda()))
		wantOutcome(removal.Unsupported) // beta has no API
		w.cut(a, b)
		wantOutcome(removal.Unreachable)
		w.heal(a, b)
		if got, err := a.fed().Admin().RemovalTarget("gamma"); err != nil || got != c.id {
			t.Errorf("the removed peer resolves to %x, %v", got, err)
		}
		b.succeeds(b.fed().Admin().RemovePeer(t.Context(), "gamma", byAda()))
		wantOutcome(removal.Absent)

		replacement := w.stranger("delta")
		replacement.rename("gamma")
		replacement.joinsWith(a.invitesMember("default"))
		w.until(time.Minute, "the replacement is heard", func() bool { return a.fed().silentFor(replacement.id) < time.Second })
		if _, err := a.fed().Admin().RemovalTarget("gamma"); !fault.Is(err, fault.Conflict) {
			t.Errorf("a repeated removal would evict the replacement: %v", err)
		}
	})
}

func TestRemoval_IsRelayed(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, _ *site) {
		w.forward = func(context.Context, *ForwardedCall) ([]byte, error) {
			return nil, fault.New(fault.Denied, "it has arrived")
		}
		far, lost := w.stranger("delta"), w.stranger("epsilon")
		for _, s := range []*site{b, far, lost} {
			s.joinsWith(a.invitesMember("default"))
		}
		w.awaitMembers(a, b, far, lost)
		lost.servers[0].stop()
		w.cut(a, far)
		w.until(time.Minute, "the response of delta", func() bool {
			got, err := a.fed().Admin().RemoveInPeers(t.Context(), lost.id, false, &pb.ForwardedCall{})
			return err == nil && len(got) == 2 && got[1].GetReason() == "it has arrived"
		})
	})
}

func TestProblems_DiskAlarmBlocksImports(t *testing.T) {
	withRecovery(t, func(t *testing.T, w *world, a, b, _ *site) {
		b.noSpace(true)
		time.Sleep(10 * time.Second) // virtual
		if b.fed().Stuck() {
			t.Error("a region that has missed nothing gives up its proxies")
		}
		a.put(config("app/new"), "1")
		w.until(time.Minute, "beta is stuck", b.fed().Stuck)
		b.awaitProblems("imports-blocked")
		b.noSpace(false)
		b.awaitProblems()
	})
}
