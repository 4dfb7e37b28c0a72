package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// yieldBelow is the percentage of its instance weight that must be healthy for a place to take over the traffic
// of a drained one, unless a policy sets spill_below.
const yieldBelow = 50

const nowhere = "no other zone or region that these callers can use is up and has a healthy instance"

// DrainScope returns the number that stands for a namespace in pb.Drain.Namespaces.
func DrainScope(v *registry.View, in registry.NamespaceKey) uint64 {
	tenant, namespace, _ := v.NamespaceIDs(in.Tenant, in.Namespace)
	return uint64(tenant)<<32 | uint64(namespace)
}

// SamePlace reports whether two drains are for the same region and zone.
func SamePlace(a, b *pb.Drain) bool {
	return a.GetRegion() == b.GetRegion() && a.GetZone() == b.GetZone()
}

// DrainsFor returns the newest drain of each place that applies to a namespace, including those that have ended.
func DrainsFor(v *registry.View, in registry.NamespaceKey) (all []*pb.Drain) {
	scope := DrainScope(v, in)
	for _, d := range registry.DrainsOf(v) {
		_, listed := slices.BinarySearch(d.GetNamespaces(), scope)
		if (listed || d.GetAllNamespaces()) && !slices.ContainsFunc(all, func(newer *pb.Drain) bool { return SamePlace(newer, d) }) {
			all = append(all, d)
		}
	}
	return all
}

// DrainedRegion returns the region of a drain. A region without peers has the ID zero.
func DrainedRegion(v *registry.View, d *pb.Drain) (*registry.RegionView, bool) {
	if strings.Trim(d.GetRegion(), "0") == "" {
		return v.RegionAt(record.ScopeRegion)
	}
	return v.RegionNamed(d.GetRegion())
}

// Drains has the fraction of its traffic that each drained place gives away.
type Drains map[Place]float64

// Place is a zone of the region with an alias, or without a zone, the whole region.
type Place struct {
	Alias uint32
	Zone  string
}

// DrainsIn returns the drains that move traffic in a namespace, or nil.
func DrainsIn(v *registry.View, in registry.NamespaceKey) (all Drains) {
	if !slices.ContainsFunc(registry.DrainsOf(v), func(d *pb.Drain) bool { return d.GetPercent() > 0 }) {
		return nil
	}
	for _, d := range DrainsFor(v, in) {
		if r, ok := DrainedRegion(v, d); ok && d.GetPercent() > 0 {
			if all == nil {
				all = Drains{}
			}
			all[Place{r.Alias, d.GetZone()}] = float64(min(d.GetPercent(), 100)) / 100
		}
	}
	return all
}

func (d Drains) ofZone(alias uint32, zone string) float64 {
	if zone == "" {
		return 0
	}
	return d[Place{alias, zone}]
}

// isDrained reports whether an instance of the service, or a mesh gateway that leads to one, is in a drained place.
func (b *builder) isDrained() bool {
	inside := func(i *registry.InstanceView) bool {
		return b.drains[Place{Alias: i.Key.Scope}]+b.drains.ofZone(i.Key.Scope, i.Instance.GetZone()) > 0
	}
	return b.drains != nil && slices.ContainsFunc(b.shares, func(r share) bool {
		return slices.ContainsFunc(r.instances, inside) || slices.ContainsFunc(r.gateways.Serving, inside)
	})
}

// Emptied reports whether a drain has moved all traffic of a service out of a region, and out of which of its zones.
// It is for the APIs that do not follow shares.
func Emptied(v *registry.View, reach *Reach, k registry.ServiceKey, alias uint32) (region bool, zones []string) {
	if DrainsIn(v, k.In()) == nil {
		return false, nil
	}
	p, _ := For(v, reach, Client{}, Query{Service: k, Portless: true})
	for _, tier := range p.Tiers {
		for _, l := range tier.Localities {
			if l.Drained == 1 && tier.scope() == alias {
				zones = append(zones, l.Zone)
			}
		}
	}
	return slices.ContainsFunc(p.Regions, func(r Region) bool { return r.Alias == alias && r.Drained == 1 && r.Share == 0 }), zones
}

func (b *builder) canTakeOver(healthy, total float64) bool {
	return 100*healthy >= total*float64(cmp.Or(b.Failover.SpillBelow, yieldBelow))
}

// drainZones moves traffic within each region, and sets how much each one should give to the others.
func (b *builder) drainZones() {
	for n := range b.Regions {
		r := &b.Regions[n]
		r.Drained = b.drains[Place{Alias: r.Alias}]
		at := slices.IndexFunc(b.Tiers, func(t Tier) bool { return t.scope() == r.Alias })
		if at < 0 {
			continue
		}
		tier, least, most := &b.Tiers[at], 1.0, 0.0
		for _, l := range tier.Localities {
			least, most = min(least, b.drains.ofZone(r.Alias, l.Zone)), max(most, b.drains.ofZone(r.Alias, l.Zone))
		}
		// Traffic that has no other zone must leave the region.
		behind, some := b.drainBehind(tier)
		r.Drained, b.shares[n].zonesDrained = max(r.Drained, least, behind), some && behind == 0
		switch {
		case least > 0 || most == 0:
		case len(tier.Behind) == 0 && !b.canTakeOver(b.weightOutsideDrains(tier)):
			r.Kept = "too few instances in the other zones are healthy"
		default:
			b.shares[n].zonesDrained = behind == 0
			b.shiftZones(at)
		}
	}
}

// drainBehind returns the fraction that all instances behind mesh gateways give away, and whether any does. The
// gateways drain the zones themselves, but only for new connections.
func (b *builder) drainBehind(t *Tier) (all float64, some bool) {
	least, most := 1.0, 0.0
	rank, _ := t.instanceWeight()
	for _, e := range t.Behind {
		if e.Rank == rank {
			least, most = min(least, b.drains.ofZone(e.Scope, e.Zone)), max(most, b.drains.ofZone(e.Scope, e.Zone))
		}
	}
	for n := 0; most > 0 && n < len(t.Localities); n++ {
		t.Localities[n].Generation += fmt.Sprintf("-%.0f", 100*most)
	}
	return min(least, most), most > 0
}

func (b *builder) weightOutsideDrains(t *Tier) (healthy, total float64) {
	for _, l := range t.Localities {
		if b.drains.ofZone(t.scope(), l.Zone) == 0 {
			healthy += float64(l.Weight)
		}
	}
	for n := range b.Excluded {
		e := &b.Excluded[n].Endpoint
		if b.Excluded[n].unhealthy && e.Scope == t.scope() && e.Rank == t.Localities[0].Endpoints[0].Rank && b.drains.ofZone(e.Scope, e.Zone) == 0 {
			total += float64(e.Weight)
		}
	}
	return healthy, healthy + total
}

// shiftZones lowers the weights of the drained zones of a tier. Those without traffic become its fallback.
func (b *builder) shiftZones(at int) {
	tier := &b.Tiers[at]
	var moved, others, heaviest float64
	for n := range tier.Localities {
		l := &tier.Localities[n]
		if l.Drained = b.drains.ofZone(tier.scope(), l.Zone); l.Drained == 0 {
			others += float64(l.Weight)
		}
		moved += l.Drained * float64(l.Weight)
		for _, e := range l.Endpoints {
			heaviest = max(heaviest, float64(e.Weight))
		}
	}
	gain := 1 + moved/others
	unit := min(maxScaledWeight/(heaviest*gain), math.MaxInt32/float64(tier.Weight()))
	partial := slices.ContainsFunc(tier.Localities, func(l Locality) bool { return l.Drained > 0 && l.Drained < 1 })
	fallback, all := Tier{Standby: true}, tier.Localities
	tier.Localities = nil
	for _, l := range all {
		switch {
		case l.Drained == 1:
			fallback.Localities = append(fallback.Localities, l)
			continue
		case l.Drained > 0:
			l.scale(unit * (1 - l.Drained))
		case partial:
			l.scale(unit * gain)
		}
		tier.Localities = append(tier.Localities, l)
	}
	if len(fallback.Localities) > 0 {
		b.Tiers = slices.Insert(b.Tiers, at+1, fallback)
	}
}

// drainRegions gives the shares of drained regions to the healthy regions with a weight, or else to the
// nearest healthy one.
func (b *builder) drainRegions(all []candidate) {
	var takers []candidate
	var moved, weights, healthy float64
	for _, c := range all {
		if c.Drained == 0 && b.canTakeOver(c.healthy, c.total) {
			takers, weights = append(takers, c), weights+float64(b.Failover.Weights[c.Alias])
		}
		moved, healthy = moved+c.Share*c.Drained, healthy+c.healthy
	}
	kept := nowhere
	if b.Island && len(b.Regions) > 1 {
		kept = "this region cannot reach the servers of any other region"
	}
	if slices.ContainsFunc(all, func(c candidate) bool { return c.Drained == 0 }) {
		kept = "too few instances in the other regions are healthy"
	}
	for _, c := range all {
		if c.Share *= 1 - c.Drained; len(takers) == 0 {
			if c.Share += moved * c.healthy / healthy; c.Drained > 0 {
				c.Drained, c.Kept = 0, kept
			}
		}
	}
	for n, c := range takers {
		if weights > 0 {
			c.Share += moved * float64(b.Failover.Weights[c.Alias]) / weights
		} else if n == 0 {
			c.Share += moved
		}
	}
	for _, c := range all {
		if c.Share > c.Undrained+1e-9 {
			c.Why = "it takes traffic from a drained region"
		}
	}
}

// demoteDrained makes the places without traffic the last fallback among the regions that are up. Clients still
// use them if they cannot reach any other.
func (b *builder) demoteDrained() {
	const serving, drained, unreachable = 0, 1, 2
	rank := func(t Tier) int {
		switch r := &b.Regions[slices.IndexFunc(b.Regions, func(r Region) bool { return r.Alias == t.scope() })]; {
		case !b.countsAsUp(r) && (!b.Island || r.Reach.Frozen()):
			return unreachable
		case r.Drained == 1 && r.Share == 0, t.Localities[0].Drained == 1:
			return drained
		}
		return serving
	}
	rest := b.Tiers[1:]
	if b.Query.AllRegions && slices.ContainsFunc(b.Tiers, func(t Tier) bool { return rank(t) == serving }) {
		rest = b.Tiers
	}
	for n := range rest {
		rest[n].Standby = rest[n].Standby || rank(rest[n]) == drained
	}
	slices.SortStableFunc(rest, func(x, y Tier) int { return rank(x) - rank(y) })
	for n := range b.Tiers {
		b.Tiers[n].Priority = uint32(n)
	}
	if b.Query.AllRegions {
		b.giveAllToFirst()
	}
}

func (t *Tier) hasZone(alias uint32, zone string) bool {
	return slices.ContainsFunc(t.Localities, func(l Locality) bool { return l.Endpoints[0].Scope == alias && l.Zone == zone })
}

// explainDrains adds the drains to the rule, and to the reasons of their regions.
func (b *builder) explainDrains(v *registry.View) {
	for _, d := range DrainsFor(v, b.service.Key.In()) {
		region, ok := DrainedRegion(v, d)
		at := slices.IndexFunc(b.Regions, func(r Region) bool { return ok && r.Alias == region.Alias && r.Serving > 0 })
		if at < 0 || d.GetPercent() == 0 {
			continue
		}
		r := &b.Regions[at]
		text := fmt.Sprintf("region %q is %d%% drained", r.Reach.Region, d.GetPercent())
		if d.GetZone() != "" {
			text = fmt.Sprintf("zone %q of %s", d.GetZone(), text)
		}
		switch {
		case r.Share == 0 || r.Kept != "" || d.GetZone() != "" && !b.Tiers[0].hasZone(r.Alias, d.GetZone()):
		case b.LastKnown():
			r.Kept = "no instance is healthy"
		case b.only != nil && r.Drained > 0:
			r.Kept = "the caller names this region"
		case !r.Usable && r.Drained > 0, d.GetZone() != "" && r.Drained > 0 && r.Drained < float64(d.GetPercent())/100 && !b.shares[at].zonesDrained:
			r.Kept = nowhere
		}
		if r.Kept != "" && r.Share > 0 {
			text += ", but keeps traffic: " + r.Kept
		}
		if b.Rule += "; " + text; r.Why != "" && r.Drained == 0 && r.Kept == "" {
			text = r.Why + "; " + text
		}
		r.Why = text
	}
}
