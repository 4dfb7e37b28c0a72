package stats

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/sidecar"
)

// Calls counts the calls to a sidecar that have one caller and one outcome, for the service graph.
type Calls struct {
	registry *Registry
	count    sidecar.Count
	// The names of its statistics. Only allowed requests have durations and failures.
	ended, open, failed string
	users               int // guarded by Registry.mu

	mu sync.Mutex
	// A call is open for the graph if it is in flight at two reports. young counts those that began after the last one.
	reported   time.Time
	young, old int64
	buckets    [len(bounds) + 1]uint64
	failures   uint64
}

// Calls returns the counters for a caller and an outcome. The caller must release them.
func (r *Registry) Calls(count sidecar.Count) *Calls {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.calls[count]
	if c == nil {
		ended, open, failed := count, count, count
		ended.Timed, open.Open, failed.Failed = count.Outcome != sidecar.Denied && count.Protocol != pb.Protocol_PROTOCOL_TCP, true, true
		c = &Calls{registry: r, count: ended, ended: ended.Name(), open: open.Name(), failed: failed.Name()}
		r.calls[count] = c
	}
	c.users++
	return c
}

// Release gives up one reference. Counters without references are removed by the next report.
func (c *Calls) Release() {
	if c != nil {
		c.registry.mu.Lock()
		defer c.registry.mu.Unlock()
		c.users--
	}
}

// Begin counts a call as in flight. End must follow, with the same time.
func (c *Calls) Begin(start time.Time) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		*c.inFlight(start)++
	}
}

// End counts a call that has ended.
func (c *Calls) End(start time.Time, failed bool) {
	if c == nil {
		return
	}
	bucket := bucketOf(time.Since(start))
	c.mu.Lock()
	defer c.mu.Unlock()
	*c.inFlight(start)--
	c.buckets[bucket]++
	if failed {
		c.failures++
	}
}

func (c *Calls) inFlight(start time.Time) *int64 {
	if start.After(c.reported) {
		return &c.young
	}
	return &c.old
}

// reportCalls adds the calls since the previous report.
func (r *Registry) reportCalls(out *report) {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.calls))
	maps.DeleteFunc(r.calls, func(_ sidecar.Count, c *Calls) bool { return c.users <= 0 })
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b *Calls) int { return cmp.Compare(a.ended, b.ended) })
	for _, c := range all {
		c.report(out)
	}
}

func (c *Calls) report(out *report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.count.Outcome != sidecar.Denied {
		// Servers expect an open call to be counted once in each interval.
		intervals := max(1, math.Round(float64(now.Sub(cmp.Or(c.reported, now)))/float64(sidecar.OpenInterval)))
		out.counter(c.open, uint64(float64(c.old)*intervals))
		c.reported, c.young, c.old = now, 0, c.old+c.young
	}
	if c.count.Timed {
		out.histogram(c.ended, &c.buckets)
		out.counter(c.failed, c.failures)
	} else {
		var ended uint64
		for _, n := range c.buckets {
			ended += n
		}
		out.counter(c.ended, ended)
	}
	c.buckets, c.failures = [len(c.buckets)]uint64{}, 0
}
