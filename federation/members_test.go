package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// withStrangers runs a test, in virtual time, on three regions that are not peers.
func withStrangers(t *testing.T, fn func(t *testing.T, w *world, a, b, c *site)) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		fn(t, w, w.stranger("alpha"), w.stranger("beta"), w.stranger("gamma"))
	})
}

func (w *world) stranger(name string) *site {
	s := w.region(name)
	s.reachCurrentLevel()
	return s
}

func byAda() record.Writer { return record.Writer{Actor: "ada", Time: time.Now().UnixNano()} }

func (s *site) invitesMember(tenants ...string) *pb.Invitation {
	s.w.t.Helper()
	r, err := s.fed().Admin().InviteMember(s.w.t.Context(), &pb.InviteMemberRequest{Tenants: tenants}, byAda())
	s.succeeds(err)
	return r.GetInvitation()
}

func (s *site) triesToJoin(inv *pb.Invitation) (*pb.JoinFederationResponse, error) {
	return s.fed().Admin().JoinFederation(s.w.t.Context(), &pb.JoinFederationRequest{Invitation: inv}, byAda())
}

func (s *site) joinsWith(inv *pb.Invitation) *pb.JoinFederationResponse {
	s.w.t.Helper()
	r, err := s.triesToJoin(inv)
	s.succeeds(err)
	return r
}

// cannotJoin checks that a join fails and changes no region.
func (s *site) cannotJoin(inv *pb.Invitation, kind fault.Kind, text string) {
	s.w.t.Helper()
	revisions := func() (all string) {
		for _, o := range s.w.regions {
			all += fmt.Sprint(o.revisions().System, " ")
		}
		return all
	}
	time.Sleep(5 * time.Second) // earlier changes settle
	before := revisions()
	if _, err := s.triesToJoin(inv); !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
		s.w.t.Errorf("got %v, want %v with %q", err, kind, text)
	}
	if after := revisions(); after != before {
		s.w.t.Errorf("the join that failed with %q changed the revisions from %s to %s", text, before, after)
	}
}

func (w *world) awaitMembers(all ...*site) {
	w.t.Helper()
	for _, s := range all {
		for _, o := range all {
			w.until(time.Minute, s.name+" shares with "+o.name, func() bool { return s == o || s.fed().SharedWith(o.id, 1) })
		}
	}
}

func (s *site) isNoPeerOf(others ...*site) {
	s.w.t.Helper()
	for _, o := range others {
		if o.fed().peers.Find(s.id) != nil || o.fed().SharedWith(s.id, 1) {
			s.w.t.Errorf("%s is a peer of %s", s.name, o.name)
		}
	}
}

func TestMembers_Join(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		a.put(config("app"), "one")
		b.joinsWith(a.invitesMember("default"))
		a.place("beta/", b)
		b.place("beta/", b)
		b.put(config("beta/x"), "two")
		c.invitesMember("default") // by mistake; the join replaces these placements
		c.place("own/", c)
		r := c.joinsWith(b.invitesMember("default"))
		if m := r.GetMembers(); len(m) != 2 || !m[0].GetConfirmed() || !m[1].GetConfirmed() {
			t.Errorf("members: %v", m)
		}
		w.awaitMembers(a, b, c)
		price := a.createsShop([16]byte{7})
		a.put(price, "9")
		b.joinsWith(a.invitesMember("shop", "default"))
		w.allShow(price, "9", b)
		w.allShow(config("app"), "one", b, c)
		w.allShow(config("beta/x"), "two", a, c)
		if !a.fed().SharedWith(b.id, price.Tenant) || a.fed().SharedWith(c.id, price.Tenant) || a.fed().SharedWith(b.id, 0) {
			t.Errorf("grants: %v", a.status().GetGrants())
		}
		if home := c.fed().peers.Home(1, 1, "own/x"); home.Region != a.id {
			t.Errorf("gamma kept its own placement: %v", home)
		}
		if invited, introduced := a.fed().peers.RuleName(b.id), a.fed().peers.RuleName(c.id); invited != "beta" || introduced != "" {
			t.Errorf("rules match the invited region as %q and the introduced one as %q", invited, introduced)
		}
		if inviter, listed := c.fed().peers.RuleName(b.id), c.fed().peers.RuleName(a.id); inviter != "beta" || listed != "" {
			t.Errorf("rules match the inviting region as %q and the one that it listed as %q", inviter, listed)
		}
	})
}

func TestMembers_PeeredByHand(t *testing.T) {
	withStrangers(t, func(t *testing.T, w *world, a, b, c *site) {
		w.mesh(a, b)
		a.federate(b)
		b.federate(b)
		a.do(record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: "default", Namespace: "private"}})
		b.put(config("app"), "one")
		w.allShow(config("app"), "one", a)
		events, inv := a.store.eventsOf(config("app")), a.invitesMember("default")
		c.cannotJoin(inv, fault.Conflict, `"beta", which is not a member`)
		if a.fed().SharedWith(b.id, 1) || b.fed().SharedWith(a.id, 1) || a.fed().peers.Federated(1, 2) {
			t.Error("an invitation gave a peer the grant, or federated a local namespace")
		}
		id := c.document().GetId()
		roster, _ := proto.Marshal(&pb.Roster{
			Tenants: []*pb.SharedTenant{{Uid: b.document().GetId(), Members: map[string]string{id: id}}}, Regions: []*pb.Region{c.document()},
		})
		if _, err := b.fed().uplinks.Ask(t.Context(), a.id, rpc.Introduce, roster); !fault.Is(err, fault.Denied) {
			t.Errorf("an introduction by a peer that is not a member: %v", err)
		}
		b.place("x/", a)
		b.cannotJoin(inv, fault.Conflict, `the home of prefix "x/"`)
		a.place("x/", a)
		b.joinsWith(a.invitesMember("default"))
		c.joinsWith(inv)
		w.awaitMembers(a, b, c)
		w.allShow(config("app"), "one", c)
		if got := a.fed().SharedNamespaces(b.id, 1); len(got) != 1 || got[0] != "default" {
			t.Errorf("the grant covers the namespaces %q", got)
		}
		if a.store.eventsOf(config("app")) != events {
			t.Error("opting in changed a record")
		}
	})
}
