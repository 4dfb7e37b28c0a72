package federation

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// exportsOnly limits the default channels to a namespace, and offers the config of "prod" to one peer.
func (s *site) exportsOnly(namespace, peer string) {
	s.w.t.Helper()
	s.succeeds(s.fed().channels.MakeFirst(s.w.t.Context()))
	all := []*pb.Channel{{Name: "prod", Class: "config", Selector: []*pb.Term{{Namespace: "prod"}}, Audience: []string{peer}}}
	for c := record.ClassControl + 1; c < record.ClassSummaries; c++ {
		all = append(all, &pb.Channel{Id: uint32(c), Name: "all", Class: c.Name(), Selector: []*pb.Term{{Namespace: namespace}}})
	}
	for _, c := range all {
		_, err := s.fed().Admin().SetChannel(s.w.t.Context(), c, byAda())
		s.succeeds(err)
	}
}

func (s *site) removesMember(o *site) {
	s.w.t.Helper()
	s.succeeds(s.fed().Admin().RemovePeer(s.w.t.Context(), o.name, byAda()))
	s.succeeds(s.fed().peers.AwaitRegion(s.w.t.Context(), o.id, false))
}

func TestMembers_RebuiltInviter(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, _ *site) {
		b.joinsWith(a.invitesMember("default"))
		w.converge(time.Minute, a, b)
		a.startsEmpty()
		w.isolate(a, false)
		b.cannotJoin(a.invitesMember("default"), fault.Conflict, `region "alpha" has lost`)
		a.rejoins(b) // the invitation has changed its document
		a.finishesHealing()
		w.awaitMembers(a, b)
	})
}
