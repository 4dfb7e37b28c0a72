package spill

import "slices"

// SolveDrained is Solve while some regions give away a fraction of their traffic. They keep what would overload
// the others.
func SolveDrained(capacity map[uint64]float64, demands []Demand, drained map[uint64]float64) Solution {
	s, part := Solve(capacity, demands), 0.0
	without := make([]Demand, len(demands))
	for n := range demands {
		without[n] = demands[n].Without(func(id uint64) bool { return drained[id] > 0 })
		for _, id := range demands[n].Options {
			part = max(part, drained[id])
		}
	}
	if s.Drained = drained; part == 0 {
		return s
	}
	empty := Solve(capacity, without)
	for id, before := range s.Utilization {
		if after, limit := empty.Utilization[id], max(1, before); after > limit+1e-6 {
			part = min(part, (limit-before)/(after-before))
		}
	}
	for id, before := range s.Utilization {
		s.Utilization[id] = (1-part)*before + part*empty.Utilization[id]
	}
	for n, id := range demands[0].Options {
		s.Shares[n] *= 1 - part
		if at := slices.Index(without[0].Options, id); at >= 0 {
			s.Shares[n] += part * empty.Shares[at]
		}
	}
	return s
}

// Without returns the demand without some of its options, unless it has no others.
func (d *Demand) Without(omit func(region uint64) bool) Demand {
	rest, total := Demand{Region: d.Region, Rate: d.Rate, Fixed: d.Fixed}, 0.0
	for n, id := range d.Options {
		if !omit(id) {
			rest.Options, rest.Shares, total = append(rest.Options, id), append(rest.Shares, d.Shares[n]), total+d.Shares[n]
		}
	}
	switch {
	case len(rest.Options) == 0:
		return *d
	case total == 0:
		rest.Shares[0] = 1
	case d.Fixed || len(rest.Options) == 1: // otherwise, the first share is what spill_below lets the region keep
		for n := range rest.Shares {
			rest.Shares[n] /= total
		}
	}
	return rest
}
