package peering

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// HostsOf returns the IDs of the regions that may run replicas of a group: its members, followed by those that are leaving.
func HostsOf(group *pb.Group) []string { return slices.Concat(group.GetMembers(), group.GetLeaving()) }

// OwnGroup returns the current members if this region is a group, and otherwise nil. The caller must not modify them.
func (g *Registry) OwnGroup() *pb.Group {
	if g.here.Identity.Group == nil {
		return nil
	}
	return cmp.Or(g.sharedDocument().GetGroup(), g.here.Identity.Group)
}

func (g *Registry) noteGroups() {
	peers, _ := g.List()
	if g.cfg.GroupsLoaded != nil && slices.ContainsFunc(peers, func(p *Peer) bool { return p.Doc.GetGroup() != nil }) {
		g.cfg.GroupsLoaded()
	}
}
