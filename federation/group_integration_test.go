//go:build integration

package federation

import (
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/upgrade/floor"
)

// makeGroup makes a peer of s a group, whose servers run in a host.
func (s *site) makeGroup(group, host *site, members ...*site) {
	group.group = &pb.Group{}
	for _, member := range members {
		group.group.Members = append(group.group.Members, idText(member.id))
	}
	s.w.hosts.Store(group.id, host.id)
	group.restarts()
	s.knows(group)
	s.succeeds(s.fed().peers.AwaitRegion(s.w.t.Context(), group.id, true))
}

func TestGroup_IsTrustedOnlyInItsMembers(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, _ *site) {
		group := w.region("delta")
		group.setLevel(record.FeatureLevel)
		a.makeGroup(group, b, a, b)
		group.knows(a)
		connected := func() bool { return a.fed().uplinks.Responds(group.id) || group.fed().uplinks.Responds(a.id) }
		w.until(15*time.Second, "a link", connected)
		a.succeeds(group.fed().ChangeGroup(t.Context(), record.Writer{}, func(*pb.Group) (*pb.Group, error) {
			return &pb.Group{Members: []string{idText(a.id)}, Version: 1}, nil
		}))
		w.until(15*time.Second, "the end of the links", func() bool { return !connected() })
		time.Sleep(time.Minute) // virtual
		if connected() {
			t.Error("a server in a former member still counts as the group")
		}
	})
}

// A region on the previous release can be held below the floor, and would keep its own keys and locks.
func TestGroup_RejectsAMemberBelowTheFloor(t *testing.T) {
	withStrangers(t, func(_ *testing.T, w *world, a, b, _ *site) {
		group := w.region("delta")
		a.makeGroup(group, a, a)
		a.federate(group)
		b.setLevel(floor.Level - 1)
		b.cannotJoin(a.invitesMember("default"), fault.Unsupported, "upgrade finish")
	})
}

func TestGroup_DisagreementSuggestsNoAdoption(t *testing.T) {
	withPeers(t, func(t *testing.T, w *world, a, b, _ *site) {
		group := w.region("delta")
		a.makeGroup(group, a, a)
		a.federate(group)
		var found *pb.FederationProblem
		w.until(15*time.Second, "the disagreement", func() bool {
			status, _ := a.fed().Admin().Status(t.Context())
			for _, p := range status.GetProblems() {
				if p.GetCode() == "home-disagreement" && p.GetRegion() == b.name {
					found = p
				}
			}
			return found != nil
		})
		if strings.Contains(found.GetCommand()+found.GetSummary(), "--home") {
			t.Errorf("the problem is %v", found)
		}
	})
}
