package plan

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// Rank orders the instances of a region: 0 for a primary, and 1 plus its order for a backup. Only the
// healthy instances of the lowest rank receive traffic.
func Rank(in *pb.Instance) uint8 {
	if !in.GetBackup() {
		return 0
	}
	return uint8(1 + min(in.GetBackupOrder(), policy.MaxBackupOrder))
}

// ServingRank returns the rank of the instances that serve in the region with an alias, for clients
// that connect directly. It returns false if none is healthy.
func ServingRank(v *registry.View, k registry.ServiceKey, alias uint32) (lowest uint8, found bool) {
	for _, i := range instancesIn(v, k, alias) {
		healthy := i.Health == pb.Health_HEALTH_PASSING || i.Health == pb.Health_HEALTH_WARNING
		if rank := Rank(i.Instance); healthy && !i.Instance.GetDraining() && i.Socket() == "" && (!found || rank < lowest) {
			lowest, found = rank, true
		}
	}
	return lowest, found
}

// byRank sorts the endpoints of a region by rank, and otherwise keeps their order.
func (b *builder) byRank(endpoints []Endpoint) []Endpoint {
	if b.Backups {
		slices.SortStableFunc(endpoints, func(x, y Endpoint) int { return cmp.Compare(x.Rank, y.Rank) })
	}
	return endpoints
}

// tier makes the next tiers of a region's endpoints: one for each rank.
func (b *builder) tier(r *share, serving []Endpoint, lastKnown bool) {
	r.serving = len(serving)
	for rest := b.byRank(serving); len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Rank == rest[0].Rank {
			n++
		}
		b.Tiers = append(b.Tiers, Tier{
			Priority: uint32(len(b.Tiers)), Localities: localities(rest[:n], b.client), LastKnown: lastKnown, Standby: len(rest) < len(serving),
		})
		rest = rest[n:]
	}
}

// backupRule says whether backups serve, as an addition to the rule.
func (b *builder) backupRule() string {
	switch {
	case !b.Backups || len(b.Tiers) == 0:
		return ""
	case b.Tiers[0].Localities[0].Endpoints[0].Rank > 0:
		return "; no primary instance is available, so backups receive requests"
	case len(b.Tiers) > 1 && b.Tiers[1].Standby:
		return "; backups receive requests only while no primary instance is available"
	}
	return ""
}
