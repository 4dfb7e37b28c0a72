package group

import (
	"context"
	"errors"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
)

// followMembers treats the other regions as most members do, and ends the changes of the members, until ctx ends. Nobody
// can remove, unlink or invite a region in the group itself.
func (r *replica) followMembers(ctx context.Context) {
	document := func(id [16]byte) *pb.Region {
		if p := r.host.cfg.Federation.Homes().Find(id); p != nil {
			return p.Doc
		}
		return nil
	}
	for lifecycle.Sleep(ctx, reviewEvery) {
		if err := errors.Join(r.federation.FollowHosts(ctx, document), r.endChange(ctx)); err != nil && ctx.Err() == nil {
			r.host.cfg.Log.Debug("cannot update the peers of the group; retrying", "error", err)
		}
	}
}
