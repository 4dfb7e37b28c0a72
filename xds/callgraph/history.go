package callgraph

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

// MaxWindow is the age of the oldest calls that a Store keeps.
const MaxWindow = 24 * time.Hour

// resolution is the length of the intervals of a history, and the period that they cover.
type resolution struct{ step, span time.Duration }

// resolutions are in ascending order. Intervals are numbered from the Unix epoch, so they line up across
// nodes.
var resolutions = [...]resolution{{10 * time.Second, 5 * time.Minute}, {5 * time.Minute, time.Hour}, {time.Hour, MaxWindow}}

func (r resolution) numberAt(t time.Time) int32 { return int32(t.UnixNano() / int64(r.step)) }

// tally counts calls. Audited calls are included in the allowed ones.
type tally struct {
	allowed, denied, audited uint64
	// open is the largest number of calls that one report had in progress, and openAudited likewise.
	open, openAudited uint32
	responses         responses
}

func (t *tally) add(o *tally) {
	t.allowed, t.denied, t.audited = t.allowed+o.allowed, t.denied+o.denied, t.audited+o.audited
	t.open, t.openAudited = max(t.open, o.open), max(t.openAudited, o.openAudited)
	t.responses.add(&o.responses)
}

// integers returns the fields of 64 bits, in the order of their encoding.
func (t *tally) integers() [5]*uint64 {
	return [...]*uint64{&t.allowed, &t.denied, &t.audited, &t.responses.count, &t.responses.errors}
}

type interval struct {
	number int32
	tally
}

// packed is a list of encoded intervals. Most counts are small and most buckets empty, so an interval takes about a
// third of its usual size. Each has a byte with its length, its number, its integers as varints, and the index and
// value of each bucket that has samples.
type packed []byte

const (
	packedHeader = 1 + 4
	packedBucket = 1 + 4
)

func (p packed) append(in *interval) packed {
	start := len(p)
	p = binary.LittleEndian.AppendUint32(append(p, 0), uint32(in.number))
	for _, n := range in.integers() {
		p = binary.AppendUvarint(p, *n)
	}
	p = binary.AppendUvarint(p, uint64(in.openAudited)<<32|uint64(in.open))
	for i, n := range in.responses.times {
		if n != 0 {
			p = binary.LittleEndian.AppendUint32(append(p, byte(i)), math.Float32bits(n))
		}
	}
	p[start] = byte(len(p) - start) // at most 145
	return p
}

// from returns the intervals from a number on.
func (p packed) from(number int32) packed {
	for len(p) > 0 && int32(binary.LittleEndian.Uint32(p[1:])) < number {
		p = p[p[0]:]
	}
	return p
}

// cut decodes the first interval into an empty tally, and returns the others.
func (p packed) cut(t *tally) packed {
	b := p[packedHeader:p[0]]
	for _, field := range t.integers() {
		n, size := binary.Uvarint(b)
		*field, b = n, b[size:]
	}
	open, size := binary.Uvarint(b)
	t.open, t.openAudited = uint32(open), uint32(open>>32)
	for b = b[size:]; len(b) > 0; b = b[packedBucket:] {
		t.responses.times[b[0]] = math.Float32frombits(binary.LittleEndian.Uint32(b[1:]))
	}
	return p[p[0]:]
}

// coarsest is the index of the last resolution.
const coarsest = len(resolutions) - 1

// history has the intervals in which an edge had calls, at each resolution. To save memory, the coarsest has no newest interval
// of its own: it takes in those of the resolution before when they end.
type history struct {
	last   time.Time
	newest [coarsest]interval
	older  [len(resolutions)]packed // oldest first
}

func (h *history) add(t *tally, now time.Time) {
	for i, r := range resolutions[:coarsest] {
		// If the clock has been set back, the calls go into the newest interval.
		switch newest, number := &h.newest[i], r.numberAt(now); {
		case h.last.IsZero():
			newest.number = number
		case newest.number < number:
			if i == coarsest-1 {
				h.fold(now)
			}
			first := r.numberAt(now.Add(-r.span))
			older := append(h.older[i][:0], h.older[i].from(first)...)
			if newest.number >= first {
				older = older.append(newest)
			}
			h.older[i], *newest = older, interval{number: number}
		}
		h.newest[i].add(t)
	}
	h.last = now
}

// unfolded returns the calls that the coarsest resolution has not taken in yet.
func (h *history) unfolded() interval {
	in := h.newest[coarsest-1]
	in.number /= int32(resolutions[coarsest].step / resolutions[coarsest-1].step)
	return in
}

// fold adds those calls to the coarsest resolution.
func (h *history) fold(now time.Time) {
	in, first := h.unfolded(), resolutions[coarsest].numberAt(now.Add(-MaxWindow))
	older := append(h.older[coarsest][:0], h.older[coarsest].from(first)...)
	if same := older.from(in.number); len(same) > 0 {
		var before tally
		same.cut(&before)
		in.add(&before)
		older = older[:len(older)-len(same)]
	}
	if in.number >= first {
		older = older.append(&in)
	}
	h.older[coarsest] = older
}

// period is a window that has been extended to whole intervals.
type period struct {
	resolution int
	first      int32
}

func periodOf(window time.Duration, now time.Time) period {
	window = min(window, MaxWindow)
	i := slices.IndexFunc(resolutions[:], func(r resolution) bool { return window <= r.span })
	return period{i, resolutions[i].numberAt(now.Add(-window))}
}

func (p period) start() time.Time {
	return time.Unix(0, int64(p.first)*int64(resolutions[p.resolution].step))
}

func (h *history) sum(p period) (sum tally) {
	for rest := h.older[p.resolution].from(p.first); len(rest) > 0; {
		var t tally
		rest = rest.cut(&t)
		sum.add(&t)
	}
	newest := h.unfolded()
	if p.resolution < coarsest {
		newest = h.newest[p.resolution]
	}
	if newest.number >= p.first {
		sum.add(&newest.tally)
	}
	return sum
}
