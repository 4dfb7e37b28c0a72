package spill

import (
	"slices"

	"supercluster/registry/plan"
)

// Target is the fraction of its capacity that a region fills before it spills.
const Target = plan.TargetUtilization

// MaxRate bounds the demand of a region, in requests per second.
const MaxRate = 1e10

// Demand is what the callers of one region ask of a service.
type Demand struct {
	Region uint64
	Rate   float64
	// Options are the regions that they can use, nearest first, and Shares the split without regard to load.
	Options []uint64
	Shares  []float64
	// Fixed is set if that split always applies.
	Fixed bool
}

// Valid reports whether Solve accepts the demand.
func (d *Demand) Valid() bool {
	const maxOptions = 256
	return d.Rate > 0 && d.Rate <= MaxRate && len(d.Options) == len(d.Shares) && len(d.Options) <= maxOptions &&
		!slices.ContainsFunc(d.Shares, func(share float64) bool { return !(share >= 0 && share < 1.001) })
}

// Solution is the result of Solve.
type Solution struct {
	// Shares has the share of each option of the first demand.
	Shares []float64
	// Utilization is the fraction of each region's capacity that all callers use.
	Utilization map[uint64]float64
	// Drained is the argument of SolveDrained.
	Drained map[uint64]float64
}

type supply struct{ capacity, used, asked, granted float64 }

// room ignores the remainders of rounding.
func (s *supply) room(level float64) float64 {
	if limit := level * s.capacity; s.used < limit*(1-1e-9) {
		return limit - s.used
	}
	return 0
}

type caller struct {
	options []*supply
	flows   []float64
	left    float64
	// local is set if the first option is its own region, and asks is the option of the current round.
	local bool
	asks  int
}

func (c *caller) send(option int, rate float64) {
	c.flows[option], c.left = c.flows[option]+rate, c.left-rate
	c.options[option].used += rate
}

// Solve places valid demands, whose order does not matter otherwise. It fills all regions up to Target, and
// then raises that level until nothing is left.
func Solve(capacity map[uint64]float64, demands []Demand) Solution {
	regions := map[uint64]*supply{}
	callers := make([]caller, len(demands))
	for n := range demands {
		callers[n] = newCaller(&demands[n], capacity, regions)
	}
	for level, left := Target, true; left; level *= 1 + min(level*level/100, 0.1) {
		for n := range callers {
			if c := &callers[n]; c.local {
				wanted := c.left
				if level == Target { // spill_below holds while another region has room
					wanted *= min(demands[n].Shares[0], 1)
				}
				c.send(0, min(wanted, c.options[0].room(level)))
			}
		}
		for again := true; again; {
			again = spillOnce(callers, regions, level)
		}
		left = slices.ContainsFunc(callers, func(c caller) bool { return c.left > 0 })
	}
	s := Solution{Shares: callers[0].flows, Utilization: map[uint64]float64{}}
	for n := range s.Shares {
		s.Shares[n] /= demands[0].Rate
	}
	for id, r := range regions {
		if r.capacity > 0 {
			s.Utilization[id] = r.used / r.capacity
		}
	}
	return s
}

// newCaller also places a demand that has no choice, so that the others make room for it.
func newCaller(d *Demand, capacity map[uint64]float64, regions map[uint64]*supply) caller {
	c, known := caller{flows: make([]float64, len(d.Options)), left: d.Rate}, false
	for n, id := range d.Options {
		if regions[id] == nil {
			regions[id] = &supply{capacity: capacity[id]}
		}
		if c.options = append(c.options, regions[id]); capacity[id] > 0 {
			known = true
		} else { // this region does not see the instances there
			c.left = max(0, c.left-d.Rate*d.Shares[n])
		}
	}
	if known && !d.Fixed && len(d.Options) > 1 {
		c.local = d.Options[0] == d.Region
		return c
	}
	for n, share := range d.Shares {
		c.send(n, share*d.Rate)
	}
	c.left = 0
	return c
}

// spillOnce lets each caller ask the nearest other region with room, which grants all of them the same
// fraction. It reports whether any has asked.
func spillOnce(callers []caller, regions map[uint64]*supply, level float64) (asked bool) {
	for n := range callers {
		c := &callers[n]
		c.asks = -1
		for i := 0; c.left > 0 && c.asks < 0 && i < len(c.options); i++ {
			if (i > 0 || !c.local) && c.options[i].room(level) > 0 {
				c.asks, asked = i, true
				c.options[i].asked += c.left
			}
		}
	}
	for _, r := range regions {
		if r.asked > 0 {
			r.granted, r.asked = min(1, r.room(level)/r.asked), 0
		}
	}
	for n := range callers {
		if c := &callers[n]; c.asks >= 0 {
			c.send(c.asks, c.left*c.options[c.asks].granted)
		}
	}
	return asked
}
