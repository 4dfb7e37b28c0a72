package spill

import "math"

// Rate estimates the requests per second from one sample each second. It follows a jump at once, and
// averages everything else.
type Rate struct {
	Value   float64
	samples float64
}

// Add adds a sample.
func (r *Rate) Add(sample float64) {
	const window, falling = 20, 4
	// Independent requests vary by about the square root of their number.
	switch noise := max(0.15*r.Value, 3*math.Sqrt(r.Value)); {
	case sample > r.Value+noise:
		r.samples = 1
	case sample < r.Value-noise, sample == 0: // a gap in the reports must not end a spill at once
		r.samples = falling
	default:
		r.samples = min(r.samples+1, window)
	}
	r.Value += (sample - r.Value) / r.samples
}

// Decision is what becomes of the shares that clients have.
type Decision uint8

// The decisions.
const (
	Keep    Decision = iota
	Replace          // by those of the solution
	Drop             // in favor of those of the demand
)

const (
	// A share changes if it is off by shareTolerance, or by loadTolerance of the region's capacity.
	shareTolerance, loadTolerance = 0.04, 0.08
	// relaxed is the utilization below which the last small spill ends.
	relaxed = Target - loadTolerance
)

// Decide compares a solution with the current shares of a demand's options, which are nil if load has no
// effect. It ignores small differences, because each change is an update for every client.
func Decide(d *Demand, capacity map[uint64]float64, s Solution, current []float64) Decision {
	if current == nil {
		current = d.Shares
	}
	var differs, spills, tight bool
	for n, id := range d.Options {
		off := math.Abs(s.Shares[n] - current[n])
		differs = differs || off > shareTolerance || off*d.Rate > loadTolerance*capacity[id]*max(1, s.Utilization[id])
		differs = differs || s.Shares[n] == 0 && current[n] > 0 && s.Drained[id] == 1
		spills = spills || math.Abs(s.Shares[n]-d.Shares[n]) > 1e-6
		tight = tight || s.Shares[n] > 0 && s.Utilization[id] > relaxed
		// The small differences of many callers add up.
		differs = differs || current[n]-s.Shares[n] > max(0.005, s.Shares[n]/5) && s.Utilization[id] > relaxed
	}
	switch {
	case !spills && (differs || !tight):
		return Drop
	case differs:
		return Replace
	}
	return Keep
}
