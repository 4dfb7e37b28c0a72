package core

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// The revocation of a named token waits up to publishWithin for the leader to publish it.
const (
	publishWithin = time.Second
	publishPoll   = 10 * time.Millisecond
)

// noteRevocations makes the peers remember the tokens that a transaction revokes.
func (g *Grants) noteRevocations(v *registry.View, txn *record.Txn) {
	if !v.HasOtherRegions() || len(txn.Then) >= record.MaxOps {
		return
	}
	if revoked := revocations.In(v.Policy(), txn, time.Now()); revoked.Len() > 0 {
		if self, known := v.RegionAt(record.ScopeRegion); known { // the note itself can overflow
			revoked.Forgotten = self.Region.GetSetup().GetForgottenRevocations()
		}
		txn.Then = append(txn.Then, revoked.Note(time.Now()))
	}
}

// awaitPublished waits briefly until a revocation is on its way to the peers, like any other acknowledged write.
func (g *Grants) awaitPublished(ctx context.Context, t *pb.StoredToken) {
	ctx, cancel := context.WithTimeout(ctx, publishWithin)
	defer cancel()
	for again := g.writes.cfg.Views.View().HasOtherRegions(); again; {
		self, known := g.writes.cfg.Views.View().RegionAt(record.ScopeRegion)
		again = known && !revocations.Lists(self.Region.GetSetup(), t) && lifecycle.Sleep(ctx, publishPoll)
	}
}

// unfollowedWarning names the peers that ignore the revocation of an adopted token, or returns nil.
func unfollowedWarning(v *registry.View, t *rbac.Token) *string {
	a := v.Policy().Adoption(t.GetTenantId(), rbac.Item{Name: t.GetName()}.Label())
	if a == nil {
		return nil
	}
	following := slices.Clone(a.GetHomes())
	for peer, theirs := range v.Policy().PeerAdoptions() {
		if theirs.Item == a.Item && theirs.Home() == a.Home() {
			following = append(following, peer)
		}
	}
	var names []string
	for _, id := range t.GetRegions() {
		if peer, known := v.RegionNamed(id); known && !slices.Contains(following, id) {
			names = append(names, peer.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return new(fmt.Sprintf("the token stays valid in the regions that have not followed its takeover; repeat this command in %s",
		strings.Join(names, ", ")))
}
