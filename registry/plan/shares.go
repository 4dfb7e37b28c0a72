package plan

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// applyResidency marks the regions that the client may not use.
func (b *builder) applyResidency() {
	for n := range b.shares {
		r := &b.shares[n]
		if by := b.Failover.forbidding(r.scope); by != nil {
			r.forbidden = fmt.Sprintf("failover policy %q does not allow this caller to use region %q", by.Policy.GetName(), r.region)
		}
	}
}

// hideForbidden removes the ports of the endpoints in those regions, so that no proxy learns of them. They
// have claimed their addresses by now.
func (b *builder) hideForbidden() {
	for n := 0; len(b.Failover.limits) > 0 && n < len(b.Excluded); n++ {
		if e := &b.Excluded[n].Endpoint; !b.Failover.Allows(e.Scope) {
			e.Addr = netip.AddrPortFrom(e.Addr.Addr(), 0)
		}
	}
}

// candidate is a region that can get a share.
type candidate struct {
	*Region
	tier int // its first
	// healthy and total are instance weights, and keep is the part of its traffic that the region keeps.
	healthy, total, keep float64
}

// divide gives each region its share, and joins the regions that have one in the first tier.
func (b *builder) divide() {
	var all []candidate
	if (b.Drains || b.Failover.Splits() && !b.Query.AllRegions) && !b.LastKnown() && b.only == nil {
		all = b.candidates()
	}
	if len(all) == 0 {
		b.giveAllToFirst()
		return
	}
	b.byHealth(all)
	if b.Drains {
		b.drainRegions(all)
	}
	switch {
	case b.Failover.Capacity <= 0 || b.Failover.Weights != nil:
	case b.Query.Guest:
		byCapacity(all)
	case b.load != nil && b.Query.Origin == "":
		b.byLoad(all)
	}
	all = slices.DeleteFunc(all, func(c candidate) bool { return c.Share == 0 })
	if (len(all) > 1 || all[0].tier > 0) && !b.Query.AllRegions {
		b.join(all)
	}
}

func (b *builder) giveAllToFirst() {
	for n := range b.Regions {
		if b.Regions[n].Share = 0; len(b.Tiers) > 0 && b.Regions[n].Alias == b.Tiers[0].scope() {
			b.Regions[n].Share = 1
		}
	}
}

func (t *Tier) scope() uint32 { return t.Localities[0].Endpoints[0].Scope }

// Split reports whether the tier has endpoints of several regions, or of a zone that is being drained.
func (t *Tier) Split() bool {
	return slices.ContainsFunc(t.Localities, func(l Locality) bool { return !l.joins(&t.Localities[0]) })
}

func (l *Locality) joins(o *Locality) bool { return l.Region == o.Region && l.Drained == o.Drained }

// ByRegion returns the part of the tier in each of its regions. A zone that is being drained is a part of its own.
func (t *Tier) ByRegion() (all []Tier) {
	for rest := t.Localities; len(rest) > 0; {
		part, n := *t, 1
		for n < len(rest) && rest[n].joins(&rest[0]) {
			n++
		}
		part.Localities, rest = rest[:n], rest[n:]
		all = append(all, part)
	}
	return all
}

// Weight returns the sum of the weights of the endpoints.
func (t *Tier) Weight() (sum uint64) {
	for _, l := range t.Localities {
		sum += uint64(l.Weight)
	}
	return sum
}

// candidates returns the regions that serve and are known to be up, nearest first. If only frozen regions serve, it
// returns those that froze last, so that weights and drains still apply among them.
func (b *builder) candidates() (all []candidate) {
	type rankIn struct {
		scope uint32
		rank  uint8
	}
	unhealthy := map[rankIn]float64{}
	for n := range b.Excluded {
		if e := &b.Excluded[n].Endpoint; b.Excluded[n].unhealthy && !b.leftBehind(e) {
			unhealthy[rankIn{e.Scope, e.Rank}] += float64(e.Weight)
		}
	}
	for n := range b.Regions {
		r := &b.Regions[n]
		r.Capacity = b.capacityOf(&b.shares[n])
		c := candidate{Region: r, keep: 1, tier: slices.IndexFunc(b.Tiers, func(t Tier) bool { return t.scope() == r.Alias })}
		if c.tier < 0 {
			continue
		}
		if r.Alias != record.ScopeRegion && (b.Island || !b.countsAsUp(r)) {
			r.Why = "it is not known to be up, so it is only a fallback"
			continue
		}
		if b.shares[n].private && b.Failover.Weights[r.Alias] == 0 {
			r.Why = "it is behind a mesh gateway, so it is only a fallback for clients that connect directly; proxies in the mesh can get other shares"
			continue
		}
		rank, healthy := b.Tiers[c.tier].instanceWeight()
		c.healthy, c.total = healthy, healthy+unhealthy[rankIn{r.Alias, rank}]
		if needed := c.total * float64(b.Failover.SpillBelow); 100*healthy < needed {
			c.keep = 100 * healthy / needed
		}
		r.Usable, all = true, append(all, c)
	}
	return all
}

// countsAsUp reports whether a region is up, or is frozen while no region with newer health can serve.
func (b *builder) countsAsUp(r *Region) bool {
	if !r.Reach.Frozen() || r.Reach.State == StateAway {
		return r.Reach.State == StateUp
	}
	return !slices.ContainsFunc(b.Regions, func(o Region) bool {
		return o.Serving > 0 && o.Reach.State != StateAway && o.Reach.Staleness < r.Reach.Staleness
	})
}

// leftBehind reports whether an endpoint is in a drained zone, so that its region does not depend on its health.
func (b *builder) leftBehind(e *Endpoint) bool { return b.drains.ofZone(e.Scope, e.Zone) == 1 }

// instanceWeight returns the rank and the weight of the instances that receive the requests of a region's tier.
func (t *Tier) instanceWeight() (rank uint8, weight float64) {
	if len(t.Behind) == 0 {
		for _, l := range t.Localities {
			for n := range l.Endpoints {
				weight += float64(l.Endpoints[n].InstanceWeight())
			}
		}
		return t.Localities[0].Endpoints[0].Rank, weight
	}
	rank = slices.MinFunc(t.Behind, func(a, b Endpoint) int { return cmp.Compare(a.Rank, b.Rank) }).Rank
	for _, e := range t.Behind {
		if e.Rank == rank {
			weight += float64(e.Weight)
		}
	}
	return rank, weight
}

// capacityOf returns the requests per second that a region can serve, to any caller.
func (b *builder) capacityOf(r *share) float64 {
	lowest, weight := uint8(math.MaxUint8), 0.0
	for _, i := range r.instances {
		rank := Rank(i.Instance)
		if i.Health != pb.Health_HEALTH_PASSING && i.Health != pb.Health_HEALTH_WARNING || i.Instance.GetDraining() || rank > lowest {
			continue
		}
		if rank < lowest {
			lowest, weight = rank, 0
		}
		used := 1.0
		if r.zonesDrained {
			used -= b.drains.ofZone(r.scope, i.Instance.GetZone())
		}
		weight += used * float64(max(i.Instance.GetWeight(), 1))
	}
	return weight * b.Failover.Capacity / 100
}

// byHealth sets the shares by the weights of the policy and by spill_below. What a region does not keep goes
// to the healthy regions with a weight, then to the others by distance, and last to all in proportion.
func (b *builder) byHealth(all []candidate) {
	var weights, intact, healthy, rest float64
	weightOf := func(c candidate) float64 { return float64(b.Failover.Weights[c.Alias]) }
	for _, c := range all {
		if weights, healthy = weights+weightOf(c), healthy+c.healthy; c.keep == 1 {
			intact += weightOf(c)
		}
		rest += weightOf(c) * (1 - c.keep)
	}
	if rest /= max(weights, 1); weights == 0 {
		rest = 1
	}
	for _, c := range all {
		switch w := weightOf(c); {
		case w > 0 && c.keep == 1:
			c.Share = w/weights + rest*w/intact
		case w > 0:
			c.Share = w / weights * c.keep
		case intact == 0:
			c.Share, rest = rest*c.keep, rest*(1-c.keep)
		}
	}
	for n, c := range all {
		if intact == 0 {
			c.Share += rest * c.healthy / healthy
		}
		switch c.Undrained = c.Share; {
		case c.keep < 1:
			c.Why = fmt.Sprintf("%.0f%% of its instance weight is healthy, and spill_below is %d", math.Floor(100*c.healthy/c.total), b.Failover.SpillBelow)
		case weightOf(c) > 0:
			c.Why = fmt.Sprintf("the policy gives it the weight %.0f", weightOf(c))
		case c.Share > 0 && (n > 0 || weights > 0):
			c.Why = "it takes what other regions do not keep"
		case c.Share > 0:
			c.Why = "it is the nearest region that can serve"
		default:
			c.Why = "it is not needed"
		}
	}
}

// TargetUtilization is the fraction of its capacity that a region fills before it spills.
const TargetUtilization = 0.8

// byLoad replaces the shares with those that were planned from load reports. If instances or regions have failed
// since, their part goes to the regions that had room.
func (b *builder) byLoad(all []candidate) {
	shares, total := make([]float64, len(all)), 0.0
	for n, c := range all {
		shares[n] = min(b.load.Shares[c.Alias], b.load.Utilization[c.Alias]*c.Capacity/b.load.Rate)
		total += shares[n]
	}
	outdated := total < 0.999
	for n, c := range all {
		if used, reports := b.load.Utilization[c.Alias]; outdated && reports && c.Drained == 0 && used < TargetUtilization {
			more := max(0, min(1-total, (TargetUtilization-used)*c.Capacity/b.load.Rate))
			shares[n], total = shares[n]+more, total+more
		}
	}
	for n := 0; total > 0 && n < len(all); n++ {
		c := all[n]
		if c.Share = shares[n] / total; c.Drained == 1 && c.Share > 0 {
			c.Kept = "the other regions are full"
		}
		switch used, reports := b.load.Utilization[c.Alias]; {
		case !reports:
			c.Why = "it does not report its load"
		case outdated:
			c.Why = "some capacity was lost since the shares were planned from load, so this is an estimate"
		default:
			c.Why = fmt.Sprintf("with %.0f requests per second from here, all callers use %.0f%% of its capacity of %.6g", c.Share*b.load.Rate, 100*used, c.Capacity)
		}
	}
}

// maxScaledWeight fits into an SRV record.
const maxScaledWeight = 60_000

// join makes one tier of the first tiers of some regions, with weights that give each region its share.
func (b *builder) join(all []candidate) {
	var joined Tier
	var parts []string
	factors, heaviest := make([]float64, len(all)), 0.0
	for n, c := range all {
		factors[n] = c.Share / float64(b.Tiers[c.tier].Weight())
		for _, l := range b.Tiers[c.tier].Localities {
			for _, e := range l.Endpoints {
				heaviest = max(heaviest, factors[n]*float64(e.Weight))
			}
		}
		parts = append(parts, fmt.Sprintf("%.0f%% to %q", 100*c.Share, c.Reach.Region))
	}
	total := min(maxScaledWeight/heaviest, math.MaxInt32)
	for n, c := range all {
		tier := &b.Tiers[c.tier]
		for i := 0; len(all) > 1 && i < len(tier.Localities); i++ {
			tier.Localities[i].scale(total * factors[n])
		}
		joined.Localities, joined.Behind = append(joined.Localities, tier.Localities...), append(joined.Behind, tier.Behind...)
		tier.Localities = nil
	}
	b.Tiers = slices.Insert(slices.DeleteFunc(b.Tiers, func(t Tier) bool { return t.Localities == nil }), 0, joined)
	for n := range b.Tiers {
		b.Tiers[n].Priority = uint32(n)
	}
	cause := "failover policy: "
	if !b.Failover.Splits() {
		cause = "drain: "
	}
	b.Rule = cause + strings.Join(parts, ", ") + "; serving: " + listed(b.shares)
}

func (l *Locality) scale(factor float64) {
	l.Weight = 0
	for n := range l.Endpoints {
		e := &l.Endpoints[n]
		e.unscaled, e.Weight = e.InstanceWeight(), max(1, uint32(math.Round(factor*float64(e.Weight))))
		l.Weight += e.Weight
	}
}

// InstanceWeight returns the weight of the instance. Weight differs from it in a tier of several regions.
func (e *Endpoint) InstanceWeight() uint32 { return cmp.Or(e.unscaled, e.Weight, 1) }
