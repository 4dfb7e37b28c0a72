package membership

import (
	"bytes"
	"context"
	"errors"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// A group has no operator. It gives and ends the grants of other regions as the majority of its hosts has done, according to
// their signed documents.

// hosts has the documents of the regions that host this group, including nil for those that are not known yet.
type hosts []*pb.Region

// most reports whether a majority of the hosts has settings for a region that meet a condition.
func (all hosts) most(region string, is func(host *pb.Region, theirs *pb.PeerSetup) bool) bool {
	n := 0
	for _, host := range all {
		theirs := find(host.GetSetup().GetPeers(), func(p *pb.PeerSetup) bool { return p.GetId() == region })
		if theirs != nil && is(host, theirs) {
			n++
		}
	}
	return n > len(all)/2
}

// granted returns the UID of a region's tenant if a host gives it the grant for t. listed is set if the host has ever done so.
func granted(t *tenant, host *pb.Region, theirs *pb.PeerSetup) (uid string, listed bool) {
	share := findShare(host.GetSharedTenants(), t.links[host.GetId()])
	uid, listed = share.GetMembers()[theirs.GetId()]
	if theirs.GetRemoved() || theirs.GetLinks()[uid] != share.GetUid() {
		uid = ""
	}
	return uid, listed
}

// FollowHosts makes one round of such changes in a group. document returns that of a region which returns, or nil.
func (m *Members) FollowHosts(ctx context.Context, document func([16]byte) *pb.Region) error {
	s, err := m.setup()
	if err != nil {
		return err
	}
	ids := m.Peers.OwnGroup().GetMembers()
	all := make(hosts, len(ids))
	for i, id := range ids {
		if p := m.Peers.Find(idOf(id)); p != nil {
			all[i] = p.Doc
		}
	}
	w := record.Writer{Actor: "federation", Message: "follows the members of the group", Time: m.Here.Now().UnixNano()}
	for _, region := range sortedKeys(s.removed) {
		switch {
		case region == m.self || slices.Contains(ids, region):
		case s.isPeer(region) && all.most(region, func(_ *pb.Region, theirs *pb.PeerSetup) bool { return theirs.GetRemoved() }):
			err = errors.Join(err, m.Admission.RemovePeer(ctx, region, w))
		default:
			for _, t := range s.tenants {
				err = errors.Join(err, m.followGrant(ctx, s, all, t, region, document, w))
			}
		}
	}
	return err
}

func (m *Members) followGrant(
	ctx context.Context, s *setup, all hosts, t *tenant, region string, document func([16]byte) *pb.Region, w record.Writer,
) error {
	if s.active(t, region) {
		if all.most(region, func(host *pb.Region, theirs *pb.PeerSetup) bool {
			uid, listed := granted(t, host, theirs)
			return listed && uid == ""
		}) {
			return m.Placements.LinkTenant(ctx, idOf(region), idOf(t.links[region]), 0, w)
		}
		return nil
	}
	if t.share == nil || !s.left(t, region) { // a new member is introduced
		return nil
	}
	doc := document(idOf(region))
	for _, host := range all {
		uid := findShare(host.GetSharedTenants(), t.links[host.GetId()]).GetMembers()[region]
		if uid != "" && doc != nil && all.most(region, func(host *pb.Region, theirs *pb.PeerSetup) bool {
			given, _ := granted(t, host, theirs)
			return given == uid && bytes.Equal(theirs.GetFeedKey(), doc.GetFeedKey())
		}) {
			return m.change(ctx, func(s *setup) error { return m.readmit(ctx, s, s.named(t.name), doc, uid, w) })
		}
	}
	return nil
}

// readmit gives a removed or unlinked region the grant for one tenant. A majority of the hosts has its feed key.
func (m *Members) readmit(ctx context.Context, s *setup, t *tenant, doc *pb.Region, uid string, w record.Writer) error {
	if t == nil {
		return fault.New(fault.NotFound, "the tenant was deleted")
	}
	if err := m.checkMember(s, t, doc, uid); err != nil {
		return err
	}
	if err := m.Peers.AddMember(ctx, introduced(doc), true, w); err != nil {
		return err
	}
	return m.enroll(ctx, s, t, map[string]string{doc.GetId(): uid}, w)
}
