package federation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// sessionWrite is a put with what its session token says.
type sessionWrite struct {
	progress.Write
	key   record.Key
	value string
	by    *site
}

func (s *site) sessionPut(k record.Key, value string) sessionWrite {
	revision := s.do(writing(putOf(k, value))).Revision
	return sessionWrite{progress.Write{Region: s.id, Incarnation: s.fed().progress.TokenIncarnation(), Revision: revision}, k, value, s}
}

func (s *site) awaitWrite(w sessionWrite, name string, list bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	subject := progress.Subject{Tenant: 1, Namespace: 1, Kind: w.key.Kind, Name: name, List: list}
	return s.fed().progress.AwaitWrite(ctx, w.Write, subject, []record.Class{w.key.Kind.Row().Class})
}

// sessionShows reads a written record with its token.
func (s *site) sessionShows(w sessionWrite) {
	s.w.t.Helper()
	if err := s.awaitWrite(w, w.key.Name, false); err != nil || !s.has(w.by, w.key, w.value) {
		s.w.t.Errorf("%s does not show %s = %s: %v", s.name, w.key.Name, w.value, err)
	}
}

// sessionFails expects an error both for the written record and for a list.
func (s *site) sessionFails(w sessionWrite, kind fault.Kind, text string) {
	s.w.t.Helper()
	for _, err := range []error{s.awaitWrite(w, w.key.Name, false), s.awaitWrite(w, "", true)} {
		if !fault.Is(err, kind) || !strings.Contains(fmt.Sprint(err), text) {
			s.w.t.Errorf("%s reads %s: %v; want %v with %q", s.name, w.key.Name, err, kind, text)
		}
	}
}

func (w *world) awaitMilestone(of *site, peers ...*site) {
	w.t.Helper()
	for _, s := range peers {
		w.until(time.Minute, s.name+" has the milestone", func() bool { return len(s.fed().peers.Find(of.id).Doc.GetMilestones()) > 0 })
	}
}

func withSessions(t *testing.T, fn func(w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		a.put(config("app"), "old")
		w.converge(time.Minute)
		fn(w, a, b, c)
	})
}

func TestSession_HomeChangedWithoutAdoption(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		left, kept := a.sessionPut(config("app"), "new"), a.sessionPut(config("kept"), "new")
		w.converge(time.Minute)
		for _, s := range w.regions {
			s.place("app", b)
		}
		time.Sleep(5 * time.Second) // virtual: the placements replicate
		for _, s := range []*site{b, c} {
			s.sessionFails(left, fault.Compacted, "without an adoption")
			s.sessionShows(kept)
		}
	})
}

func TestSession_Hidden(t *testing.T) {
	withSessions(t, func(_ *world, a, b, c *site) {
		b.do(record.Op{Type: record.OpTake, Take: &record.Take{RegionID: a.id, Selector: record.Selector{{Name: "shown"}}}})
		remote, _, err := c.fed().placements.Linked(a.id, 1)
		if err != nil {
			t.Fatal(err)
		}
		c.do(record.Op{Type: record.OpLink, Link: &record.Link{RegionID: a.id, Remote: remote}})
		hidden := []sessionWrite{a.sessionPut(config("app"), "new"), a.sessionPut(instance("web/1"), "up")}
		shown := a.sessionPut(config("shown"), "new")
		b.sessionShows(shown)
		if err := b.awaitWrite(shown, "", true); err != nil {
			t.Errorf("a list that shows the write: %v", err)
		}
		for _, write := range hidden {
			b.sessionFails(write, fault.Conflict, "selector")
			c.sessionFails(write, fault.Conflict, "not linked")
		}
		b.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: a.id, Removed: true}})
		b.sessionFails(shown, fault.Compacted, "no longer a peer")
	})
}

func TestProblems_Conflicts(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		reports := func(s *site, code, command string) {
			t.Helper()
			w.until(time.Minute, s.name+" reports "+code, func() bool {
				return slices.ContainsFunc(s.status().GetProblems(), func(p *pb.FederationProblem) bool {
					return p.GetCode() == code && p.GetCommand() == "supercluster "+command
				})
			})
		}
		if problems := a.status().GetProblems(); len(problems) > 0 {
			t.Errorf("a healthy region reports %v", problems)
		}
		w.isolate(a, true)
		b.adopts(b, time.Minute, "")
		reports(b, "home-disagreement", "namespace federate default --home beta --tenant default --adopt")
		reports(c, "home-disagreement", "namespace federate default --home beta --tenant default --adopt")
		reports(c, "quarantined-records", "federation quarantine")
		a.rename("twin")
		b.rename("twin")
		w.isolate(a, false)
		reports(c, "shared-name", "region rename NAME")
		proof := c.head(uint32(record.ClassConfig), record.FeedPosition{Incarnation: 1, Sequence: 5000}, record.Digest{})
		c.do(record.Op{Type: record.OpFence, SetFence: &record.SetFence{Fence: record.FenceClone, Proof: proof}})
		reports(c, "clone-fence", "region unfence")
	})
}

func TestSession_AdopterIsRemoved(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		write := a.sessionPut(config("app"), "new")
		w.converge(time.Minute)
		w.isolate(a, true)
		b.adopts(b, time.Minute, "")
		c.adopts(b, time.Minute, "")
		c.sessionShows(write)
		c.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: b.id, Removed: true}})
		c.sessionFails(write, fault.Conflict, "no longer a peer")
	})
}

func TestSession_RecordsOvertakeTheAdoption(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		w.isolate(a, true)
		c.delays(time.Hour, importsPlacements)
		b.adopts(b, time.Minute, "")
		c.sessionFails(b.sessionPut(config("app"), "new"), fault.Unavailable, "disagree about the home")
	})
}
