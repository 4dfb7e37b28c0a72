package xds

import (
	"encoding/hex"
	"slices"
	"time"

	"supercluster/registry/plan"
	"supercluster/xds/resources"
)

// reachSettles is how long after its start a server may take to notice that a region is frozen.
const reachSettles = 12 * time.Second

// reachFor returns the state of the regions for the clients of a dialect. A starting server assumes that all regions are
// up, which must not send the traffic of guests back to the one that they have left.
func (vs *variants) reachFor(d resources.Dialect, r *plan.Reach) *plan.Reach {
	id, err := hex.DecodeString(d.Origin)
	if !d.Guest || vs.settled.Load() || err != nil || r.Demoted([16]byte(id)) {
		return r
	}
	var doubted plan.Reach
	if r != nil {
		doubted = *r
	}
	own := r.Of([16]byte(id))
	own.State, own.Staleness = plan.StateSuspect, 1
	others := slices.DeleteFunc(slices.Clone(doubted.Regions), func(x plan.RegionReach) bool { return x.ID == own.ID })
	doubted.Regions = append(others, own)
	slices.SortFunc(doubted.Regions, func(a, b plan.RegionReach) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return &doubted
}
