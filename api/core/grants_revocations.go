package core

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/revocations"
	"supercluster/region/record"
	"supercluster/registry"
)

// The revocation of a named token waits up to publishWithin for the leader to publish it.
const (
	publishWithin = time.Second
	publishPoll   = 10 * time.Millisecond
)

// peersRemember reports whether this region tells peers about its revocations.
func (g *Grants) peersRemember(v *registry.View) bool {
	for region := range v.Regions() {
		if !region.IsLocal() {
			return g.writes.cfg.Region.Status().FeatureLevel >= record.LevelSurvival
		}
	}
	return false
}

// noteRevocations makes the peers remember the tokens that a transaction revokes.
func (g *Grants) noteRevocations(v *registry.View, txn *record.Txn) {
	if !g.peersRemember(v) || len(txn.Then) >= record.MaxOps {
		return
	}
	if revoked := revocations.In(v.Policy(), txn, time.Now()); revoked.Len() > 0 {
		txn.Then = append(txn.Then, revoked.Note(time.Now()))
	}
}

// awaitPublished waits briefly until a revocation is on its way to the peers, like any other acknowledged write.
func (g *Grants) awaitPublished(ctx context.Context, t *pb.StoredToken) {
	ctx, cancel := context.WithTimeout(ctx, publishWithin)
	defer cancel()
	for again := g.peersRemember(g.writes.cfg.Views.View()); again; {
		var published revocations.List
		if self, known := g.writes.cfg.Views.View().RegionAt(record.ScopeRegion); known {
			published.Merge(self.Region.GetSetup())
		}
		again = !published.Has(t) && lifecycle.Sleep(ctx, publishPoll)
	}
}
