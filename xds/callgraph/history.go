package callgraph

import (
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

func (t *tally) add(o tally) {
	t.allowed, t.denied, t.audited = t.allowed+o.allowed, t.denied+o.denied, t.audited+o.audited
	t.open, t.openAudited = max(t.open, o.open), max(t.openAudited, o.openAudited)
	t.responses.add(&o.responses)
}

type interval struct {
	number int32
	tally
}

// history has the intervals in which an edge had calls, oldest first, at each resolution.
type history struct {
	intervals [len(resolutions)][]interval
	last      time.Time
}

func (h *history) add(t tally, now time.Time) {
	h.last = now
	for i, r := range resolutions {
		list, number := h.intervals[i], r.numberAt(now)
		// If the clock has been set back, the calls go into the newest interval.
		if n := len(list); n == 0 || list[n-1].number < number {
			first := r.numberAt(now.Add(-r.span))
			list = append(slices.DeleteFunc(list, func(in interval) bool { return in.number < first }), interval{number: number})
		}
		list[len(list)-1].add(t)
		h.intervals[i] = list
	}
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
	for _, in := range h.intervals[p.resolution] {
		if in.number >= p.first {
			sum.add(in.tally)
		}
	}
	return sum
}
