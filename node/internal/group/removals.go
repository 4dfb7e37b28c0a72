package group

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/lifecycle"
)

// followRemovals removes the peers that most members have removed, until ctx ends. Nobody can run `region peer remove` in the
// group, so such a region would otherwise keep reading and writing its namespaces.
func (r *replica) followRemovals(ctx context.Context) {
	members := r.doc.GetGroup().GetMembers()
	for lifecycle.Sleep(ctx, reviewEvery) {
		peers, _ := r.federation.Homes().List()
		for _, p := range peers {
			id := idText(p.ID)
			if slices.Contains(members, id) || removedBy(peers, members, id) <= len(members)/2 {
				continue
			}
			if err := r.federation.Admin().RemovePeer(ctx, id, writer("federation")); err != nil && ctx.Err() == nil {
				r.host.cfg.Log.Debug("cannot remove a peer of the group; retrying", "region", p.Doc.GetName(), "error", err)
			}
		}
	}
}

// removedBy counts the members whose documents list a region as removed.
func removedBy(peers []*peering.Peer, members []string, region string) (n int) {
	removed := func(theirs *pb.PeerSetup) bool { return theirs.GetId() == region && theirs.GetRemoved() }
	for _, p := range peers {
		if slices.Contains(members, idText(p.ID)) && slices.ContainsFunc(p.Doc.GetSetup().GetPeers(), removed) {
			n++
		}
	}
	return n
}
