package spill

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// from returns the demand of the first of some regions, which is healthy.
func from(rate float64, options ...uint64) Demand {
	d := Demand{Region: options[0], Rate: rate, Options: options, Shares: make([]float64, len(options))}
	d.Shares[0] = 1
	return d
}

func TestSolve(t *testing.T) {
	capacity := map[uint64]float64{1: 100, 2: 100, 3: 200}
	sick := Demand{Region: 1, Rate: 40, Options: []uint64{1, 2}, Shares: []float64{0.25, 0.75}}
	fixed := Demand{Region: 3, Rate: 100, Options: []uint64{3, 2}, Shares: []float64{0.5, 0.5}, Fixed: true}
	for name, c := range map[string]struct {
		demands []Demand
		want    []float64 // requests per second
	}{
		"it fits":                        {[]Demand{from(80, 1, 2, 3)}, []float64{80, 0, 0}},
		"the nearest with room":          {[]Demand{from(200, 1, 2, 3)}, []float64{80, 80, 40}},
		"its own callers come first":     {[]Demand{from(150, 1, 2, 3), from(60, 2, 1, 3)}, []float64{80, 20, 50}},
		"two regions share a third":      {[]Demand{from(140, 1, 2, 3), from(180, 3, 2, 1)}, []float64{80, 60, 0}},
		"overload is proportional":       {[]Demand{from(400, 1, 2, 3), from(80, 2, 1, 3)}, []float64{120, 40, 240}},
		"full regions exchange nothing":  {[]Demand{from(150, 1, 2), from(150, 2, 1)}, []float64{150, 0}},
		"spill_below":                    {[]Demand{sick}, []float64{10, 30}},
		"a fixed split takes room":       {[]Demand{from(150, 1, 2, 3), fixed}, []float64{80, 30, 40}},
		"a caller of unknown instances":  {[]Demand{from(150, 1, 2), from(1000, 9, 2)}, []float64{80, 70}},
		"the greatest rate is not stuck": {[]Demand{from(10, 1, 2), from(MaxRate, 3, 9)}, []float64{10, 0}},
	} {
		got := Solve(capacity, c.demands).Shares
		if !slices.EqualFunc(got, c.want, func(share, want float64) bool { return math.Abs(share-want/c.demands[0].Rate) < 0.01 }) {
			t.Errorf("%s: got the shares %.3f, want the rates %v", name, got, c.want)
		}
	}
}

func TestValid(t *testing.T) {
	for _, d := range []Demand{
		from(0, 1), from(math.NaN(), 1), from(math.Inf(1), 1), {Rate: 1, Options: []uint64{1}}, {Rate: 1, Options: []uint64{1}, Shares: []float64{math.NaN()}},
	} {
		if d.Valid() {
			t.Errorf("%+v is valid", d)
		}
	}
}

// simulated is a region that plans from noisy samples, and from reports that are late or lost.
type simulated struct {
	actual  float64
	rate    Rate
	options []uint64
	sent    []Demand // by second
	heard   []int    // the second of the newest report of each region
	shares  []float64
}

// step plays one second, and reports whether the shares have changed.
func (r *simulated) step(random *rand.Rand, all []*simulated, capacity map[uint64]float64) bool {
	now := len(r.sent)
	r.rate.Add(r.actual + random.NormFloat64()*math.Sqrt(r.actual/2))
	r.sent = append(r.sent, from(r.rate.Value, r.options...))
	demands := []Demand{r.sent[now]}
	for n, other := range all {
		if random.IntN(10) >= 3 {
			r.heard[n] = max(r.heard[n], now-1-random.IntN(5))
		}
		if other != r && r.heard[n] > 0 {
			demands = append(demands, other.sent[r.heard[n]])
		}
	}
	before, s := r.shares, Solve(capacity, demands)
	if decision := Decide(&demands[0], capacity, s, before); decision == Replace {
		r.shares = s.Shares
	} else if decision == Drop {
		r.shares = nil
	}
	return !slices.Equal(before, r.shares)
}

func highestUtilization(all []*simulated, capacity map[uint64]float64) float64 {
	used := make([]float64, len(all))
	for _, r := range all {
		shares := r.shares
		if shares == nil {
			shares = []float64{1}
		}
		for n, share := range shares {
			used[r.options[n]] += share * r.actual / capacity[r.options[n]]
		}
	}
	return slices.Max(used)
}
