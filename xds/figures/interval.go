package figures

import (
	"math/bits"
	"slices"
)

// interval has a point for each name that had requests in it.
type interval struct {
	number int64
	// points is nil while the interval is packed.
	points   map[historyKey]*point
	reopened bool
	// A packed interval omits the values that are zero, as most are. Each key has a mask with a bit for each of its values.
	keys   []historyKey
	masks  []uint32
	values []float32
}

func (in *interval) size() int { return len(in.points) + len(in.keys) }

func (p *point) value(i int) *float32 {
	if i < classes {
		return &p.answers[i]
	}
	return &p.times[i-classes]
}

func (in *interval) pack() {
	in.keys, in.masks = make([]historyKey, 0, len(in.points)), make([]uint32, 0, len(in.points))
	values := make([]float32, 0, 8*len(in.points))
	for key, p := range in.points {
		var mask uint32
		for i := range classes + buckets {
			if n := *p.value(i); n != 0 {
				mask, values = mask|1<<i, append(values, n)
			}
		}
		in.keys, in.masks = append(in.keys, key), append(in.masks, mask)
	}
	in.points, in.values = nil, slices.Clone(values) // without spare capacity
}

// unpack returns the point at the start of values, and the rest.
func unpack(mask uint32, values []float32) (p point, rest []float32) {
	for ; mask != 0; mask &= mask - 1 {
		*p.value(bits.TrailingZeros32(mask)), values = values[0], values[1:]
	}
	return p, values
}

// open returns the points for adding to them.
func (in *interval) open() map[historyKey]*point {
	if in.points == nil {
		points := make(map[historyKey]*point, in.size())
		in.each(func(key historyKey, p point) { points[key] = &p })
		*in = interval{number: in.number, points: points, reopened: true}
	}
	return in.points
}

func (in *interval) each(visit func(historyKey, point)) {
	for key, p := range in.points {
		visit(key, *p)
	}
	values := in.values
	for i, key := range in.keys {
		var p point
		p, values = unpack(in.masks[i], values)
		visit(key, p)
	}
}

func (in *interval) find(key historyKey) (point, bool) {
	if p := in.points[key]; p != nil {
		return *p, true
	}
	i, start := slices.Index(in.keys, key), 0
	if i < 0 {
		return point{}, false
	}
	for _, mask := range in.masks[:i] {
		start += bits.OnesCount32(mask)
	}
	p, _ := unpack(in.masks[i], in.values[start:])
	return p, true
}
