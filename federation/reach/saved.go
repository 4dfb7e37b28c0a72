package reach

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/plan"
)

// A restart must not make the old health of a region look current, so each node keeps the frozen regions in Config.File.

// frozenRanks has the fields that order the frozen regions.
type frozenRanks map[[16]byte]plan.RegionReach

func ranksOf(reach *plan.Reach) frozenRanks {
	ranks := frozenRanks{}
	for _, g := range reach.Regions {
		if g.Frozen() {
			ranks[g.ID] = plan.RegionReach{State: g.State, Staleness: g.Staleness}
		}
	}
	return ranks
}

// restore freezes the regions that were frozen when this node stopped.
func (r *Monitor) restore() {
	var saved told
	data, err := os.ReadFile(r.cfg.File)
	if err == nil {
		saved, err = decodeReachability(data)
	}
	if err == nil {
		r.saved = ranksOf(r.machine.Restore(r.stamp(), saved.picture))
	} else if !errors.Is(err, fs.ErrNotExist) {
		r.here.Log.Warn("cannot read which regions were frozen; all count as up at first", "error", err)
	}
}

// keepSaved saves the frozen regions after each change, until ctx ends.
func (r *Monitor) keepSaved(ctx context.Context) {
	for again := r.cfg.File != ""; again; {
		changed := r.Changed()
		if ranks := ranksOf(r.Reach()); !maps.Equal(ranks, r.saved) {
			r.saved = ranks
			if err := r.save(); err != nil {
				r.here.Log.Warn("cannot save the frozen regions for a restart", "error", err)
			}
		}
		again = lifecycle.Await(ctx, changed)
	}
}

// save omits the ages of all signs of life, which would be wrong after a restart.
func (r *Monitor) save() error {
	frozen := slices.DeleteFunc(r.Message().GetRegions(), func(g *pb.RegionReach) bool { return !g.GetFrozen() })
	for i, g := range frozen {
		frozen[i] = &pb.RegionReach{
			RegionId: g.GetRegionId(), Region: g.GetRegion(), State: g.GetState(), Confirmed: g.GetConfirmed(),
			Frozen: true, FrozenFor: g.GetFrozenFor(), Why: "it was frozen when this server stopped",
		}
	}
	data, err := local.Encode(&pb.Reachability{Regions: frozen})
	if err != nil {
		return err
	}
	return atomicfile.Write(r.cfg.File, data)
}
