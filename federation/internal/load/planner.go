package load

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/spill"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// planner plans the services in one round, and collects their demand.
type planner struct {
	*term
	view   *registry.View
	reach  *plan.Reach // without loads
	report *pb.LoadReport
}

func shortID(region [16]byte) uint64 { return binary.BigEndian.Uint64(region[:]) }

// serviceID identifies a service in a report without its name, which a channel may keep from a peer.
func serviceID(tenant [16]byte, k registry.ServiceKey) uint64 {
	sum := sha256.Sum256(append(tenant[:], k.Namespace+"/"+k.Name...))
	return binary.BigEndian.Uint64(sum[:])
}

// problem is the demand of this region for a service.
type problem struct {
	spill.Demand
	aliases  []uint32 // of the options
	capacity map[uint64]float64
	// The demand ignores drains, which every region applies to all demands. planned has its shares with them.
	drained map[uint64]float64
	planned []float64
	// interrupted is set if a region with healthy instances is not an option, because it is not up.
	interrupted bool
}

// plan returns the shares of a service, or nil if they depend on health alone.
func (p *planner) plan(rows state.Reader, k registry.ServiceKey, rate float64, current *plan.Load) (*plan.Load, error) {
	tenant, namespace, _ := p.view.NamespaceIDs(k.Tenant, k.Namespace)
	space, federated, err := state.ReadFederated(rows, tenant, namespace)
	if err != nil || !federated {
		return nil, err
	}
	own := p.problemOf(k, rate)
	if len(own.Options) == 0 {
		return nil, nil
	}
	p.report.Services = append(p.report.Services, &pb.ServiceDemand{
		Service: serviceID(space.Tenant, k), Tenant: tenant, Rate: rate, Regions: own.Options, Shares: own.Shares, Fixed: own.Fixed,
	})
	if len(own.Options) == 1 && own.interrupted {
		return current, nil // they apply again as soon as the other region is back
	}
	if own.Fixed || len(own.Options) == 1 {
		return nil, nil
	}
	demands := []spill.Demand{own.Demand}
	for _, alias := range slices.Sorted(maps.Keys(p.peers)) {
		remote, linked, err := state.LinkedTenant(rows, alias, tenant)
		if err != nil {
			return nil, err
		}
		if d, ok := p.peers[alias].demands[serviceID(remote, k)]; ok && linked {
			demands = append(demands, d)
		}
	}
	own.Shares = own.planned
	return own.decide(spill.SolveDrained(own.capacity, demands, own.drained), current), nil
}

func (p *planner) problemOf(k registry.ServiceKey, rate float64) problem {
	self := shortID(p.cfg.Here.Identity.RegionID)
	byHealth, _ := plan.For(p.view, p.reach, plan.Client{}, plan.Query{Service: k, Portless: true, Via: plan.Mutual})
	own := problem{Demand: spill.Demand{Region: self, Rate: rate, Fixed: byHealth.Failover.Weights != nil}, capacity: map[uint64]float64{}}
	own.drained = map[uint64]float64{}
	for _, r := range byHealth.Regions {
		id := shortID(r.Reach.ID)
		_, reports := p.peers[r.Alias]
		if r.Alias == record.ScopeRegion {
			id, reports = self, true
		}
		own.drained[id] = r.Drained
		own.interrupted = own.interrupted || r.Serving > 0 && (byHealth.Island || r.Reach.State != plan.StateUp)
		// A region that does not report may be full, so it gets only what health gives it.
		if own.capacity[id] = r.Capacity; r.Usable && r.Capacity > 0 && (reports || r.Share+r.Undrained > 0) {
			own.Options, own.Shares, own.aliases = append(own.Options, id), append(own.Shares, r.Undrained), append(own.aliases, r.Alias)
			own.Fixed, own.planned = own.Fixed || !reports, append(own.planned, r.Share)
		}
	}
	return own
}

func (own *problem) decide(s spill.Solution, current *plan.Load) *plan.Load {
	var shares []float64
	for n := 0; current != nil && n < len(own.aliases); n++ {
		shares = append(shares, current.Shares[own.aliases[n]])
	}
	switch decision := spill.Decide(&own.Demand, own.capacity, s, shares); {
	case decision == spill.Drop:
		return nil
	case decision == spill.Keep && (current == nil || len(current.Shares) == len(own.aliases)):
		return current
	}
	next := &plan.Load{Rate: own.Rate, Shares: map[uint32]float64{}, Utilization: map[uint32]float64{}}
	for n, alias := range own.aliases {
		next.Shares[alias], next.Utilization[alias] = s.Shares[n], s.Utilization[own.Options[n]]
	}
	return next
}
