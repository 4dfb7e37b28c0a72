package figures

import (
	"slices"
	"time"
	"unique"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// historyStep is the length of an interval. Intervals are numbered from the Unix epoch, so they
	// line up across nodes.
	historyStep = 10 * time.Second
	// historyLength is the number of complete intervals in a full history.
	historyLength = int64(15 * time.Minute / historyStep)
	// historyLag is the time that a report may take to arrive.
	historyLag = time.Second
)

// historyName identifies a service with all its ports, a route or a proxy.
type historyName struct {
	by                      pb.TrafficBy
	tenant, namespace, name string
}

// historyKey is an interned historyName, which keeps the points small.
type historyKey = unique.Handle[historyName]

func keyOf(by pb.TrafficBy, tenant, namespace, name string) historyKey {
	return unique.Make(historyName{by, tenant, namespace, name})
}

func (w who) key() historyKey {
	if w.route {
		return keyOf(pb.TrafficBy_TRAFFIC_BY_ROUTE, w.tenant, w.namespace, w.name)
	}
	return keyOf(pb.TrafficBy_TRAFFIC_BY_SERVICE, w.tenant, w.namespace, w.name)
}

// point is counts in half the space.
type point struct {
	answers [classes]float32
	times   [buckets]float32
}

// history holds the recent intervals. At its limit, it gets shorter for all names alike.
type history struct {
	limit, size int        // in points
	intervals   []interval // in ascending order
	// floor is the number of the first interval that has lost nothing to the limit.
	floor  int64
	shares []share
	// current is the number of the interval of the last report. packings counts the intervals that were packed, which
	// invalidates pointers to their points.
	current  int64
	packings uint64
	// fetched is never read. It keeps the compiler from removing prefetch.
	fetched float32
}

func intervalAt(t time.Time) int64 { return t.UnixNano() / int64(historyStep) }

func startOf(number int64) time.Time { return time.Unix(0, number*int64(historyStep)) }

// lastComplete returns the number of the last interval whose end all proxies have reported, if they report at least that often.
func lastComplete(now time.Time, every time.Duration) int64 {
	return intervalAt(now.Add(-every-historyLag)) - 1
}

// firstKept returns the number of the first interval that can be read at a time.
func firstKept(now time.Time) int64 { return lastComplete(now, period) - historyLength + 1 }

// share is the part of a report's period that falls into an interval.
type share struct {
	number int64
	part   float64
}

// track is a name with the points that it last added to, which saves most lookups. A period often overlaps two intervals,
// so it has a point for an even number and one for an odd number.
type track struct {
	key      historyKey
	packings uint64 // those of the history when recent was valid
	recent   [2]struct {
		number int64
		point  *point
	}
}

// divide drops the intervals that have expired, and divides the period that ends now among those that it overlaps, so that
// a rate does not depend on how many reports arrive within an interval. The result is valid until the next call.
func (h *history) divide(now time.Time, period time.Duration) []share {
	first := firstKept(now)
	for len(h.intervals) > 0 && h.intervals[0].number < first {
		h.dropOldest()
	}
	h.advance(intervalAt(now))
	h.shares = h.shares[:0]
	end := now.UnixNano()
	for from := end - int64(period); from < end; {
		number := from / int64(historyStep)
		to := min((number+1)*int64(historyStep), end)
		h.shares = append(h.shares, share{number, float64(to-from) / float64(period)})
		from = to
	}
	return h.shares
}

// advance packs the intervals that reports no longer add to. If a proxy with a long period has reopened one, it waits
// until no period can overlap it.
func (h *history) advance(current int64) {
	if current == h.current {
		return
	}
	h.current = current
	for i := range h.intervals {
		in, reach := &h.intervals[i], historyStep
		if in.reopened {
			reach = maxPeriod
		}
		if in.points != nil && in.number < current-int64(reach/historyStep) {
			in.pack()
			h.packings++
		}
	}
}

// prefetch reads the points that a report will add to. In a large mesh, few of them are in the CPU's cache. This loop is
// short enough for the CPU to wait for all of them at once, while add would wait for one after the other.
func (h *history) prefetch(sources []source, shares []share) {
	var sum float32
	for _, s := range shares {
		for i := range sources {
			if x := sources[i].series; x != nil {
				if p := x.track.recent[s.number&1].point; p != nil {
					sum += p.answers[1] + p.times[buckets/2]
				}
			}
		}
	}
	h.fetched = sum
}

// add records the counts of a period.
func (h *history) add(t *track, c *counts, shares []share) {
	if t.packings != h.packings {
		*t = track{key: t.key, packings: h.packings}
	}
	for _, s := range shares {
		r := &t.recent[s.number&1]
		if r.point == nil || r.number != s.number {
			r.point, r.number = h.pointOf(t.key, s.number), s.number
		}
		if r.point != nil {
			accumulate(r.point.answers[:], c.answers[:], s.part)
			accumulate(r.point.times[:], c.times[:], s.part)
		}
	}
}

func accumulate(sum []float32, more []float64, share float64) {
	for i, n := range more {
		if n != 0 { // most are zero, and reading the sum may miss the cache
			sum[i] += float32(n * share)
		}
	}
}

// pointOf finds or creates a point. It returns nil if the interval was dropped to stay within the
// limit.
func (h *history) pointOf(key historyKey, number int64) *point {
	if number < h.floor {
		return nil
	}
	i := len(h.intervals)
	for i > 0 && h.intervals[i-1].number >= number {
		i--
	}
	if i == len(h.intervals) || h.intervals[i].number != number {
		h.intervals = slices.Insert(h.intervals, i, interval{number: number, points: map[historyKey]*point{}})
	}
	points := h.intervals[i].open()
	if p := points[key]; p != nil {
		return p
	}
	if h.size >= h.limit {
		h.floor = h.intervals[0].number + 1
		h.dropOldest()
		return h.pointOf(key, number)
	}
	p := &point{}
	points[key] = p
	h.size++
	return p
}

func (h *history) dropOldest() {
	h.size -= h.intervals[0].size()
	h.intervals = slices.Delete(h.intervals, 0, 1)
}
