package membership

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// wouldSend reports whether a channel could send records of a tenant to a region, were it a peer.
func (s *setup) wouldSend(t *tenant, region string) bool {
	selects := func(term record.Term) bool { return term.Namespace == "" || t.federated[term.Namespace] != nil }
	sends := func(c record.Channel) bool {
		audience := c.ConfiguredAudience()
		return c.Class != record.ClassControl && (len(audience) == 0 || slices.Contains(audience, idOf(region))) &&
			(len(c.Selector) == 0 || slices.ContainsFunc(c.Selector, selects))
	}
	// A region without channels is about to create the default ones, which send everything.
	return len(t.federated) > 0 && (len(s.channels) == 0 || slices.ContainsFunc(s.channels, sends))
}

// exposedBy returns a tenant that a region would start to receive although the member that
// introduces it does not share that tenant with it, or nil. theirs are the member's shared tenants.
func (s *setup) exposedBy(member string, theirs []*pb.SharedTenant, region string) *tenant {
	if s.isPeer(region) || s.ofGroup {
		return nil
	}
	return find(s.tenants, func(t *tenant) bool {
		shared := s.active(t, member) && findShare(theirs, t.links[member]).GetMembers()[region] != ""
		return !shared && s.wouldSend(t, region)
	})
}

// hostedByPeers reports whether a region is a group that runs only in this region and its peers. It exposes nothing: the
// channels without an audience already reach those regions.
func (m *Members) hostedByPeers(s *setup, doc *pb.Region) bool {
	hosts := doc.GetGroup().GetMembers()
	return len(hosts) > 0 && !slices.ContainsFunc(hosts, func(host string) bool { return host != m.self && !s.isPeer(host) })
}

// blockedProblems lists the introductions that this region rejects because of exposedBy. It reads
// them from the members' documents, because any node may have received the calls.
func (m *Members) blockedProblems(r state.Reader) (all []*pb.FederationProblem, _ error) {
	if len(m.Peers.SharedTenants()) == 0 {
		return nil, nil
	}
	s, err := m.readSetup(r)
	if err != nil {
		return nil, err
	}
	peers, _ := m.Peers.List()
	for _, p := range peers {
		member, theirs := idText(p.ID), p.Doc.GetSharedTenants()
		for _, other := range p.Doc.GetSetup().GetPeers() {
			region := other.GetId()
			if region == m.self || other.GetRemoved() || s.barred[region] || !slices.ContainsFunc(s.tenants, func(t *tenant) bool {
				return s.active(t, member) && findShare(theirs, t.links[member]).GetMembers()[region] != ""
			}) {
				continue
			}
			if t := s.exposedBy(member, theirs, region); t != nil {
				all = append(all, &pb.FederationProblem{
					Code: "introduction-blocked", Region: m.name(member), Command: "supercluster federation channels",
					Summary: fmt.Sprintf("region %s introduces region %q, which is not accepted because it would receive tenant %q without sharing it; "+
						"limit the channels, or invite it from this region", m.name(member), other.GetName(), t.name),
				})
			}
		}
	}
	return all, nil
}
