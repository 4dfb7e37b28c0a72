package stats

import (
	"cmp"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"

	"supercluster/xds/resources"
)

// maxReported is the number of services and routes that a server keeps for one proxy.
const maxReported = 2000

// change is what a series has counted since the previous report.
type change struct {
	of *series
	totals
}

func (c change) idle() bool {
	return c.totals == totals{} && c.of.active.Load() == 0 && c.of.connections.Load() == 0 && c.of.ejected.Load() == 0
}

func (s *series) takeChange() change {
	now, c := s.totals(), change{of: s}
	for i := range c.classes {
		c.classes[i] = now.classes[i] - s.reported.classes[i]
	}
	for i := range c.buckets {
		c.buckets[i] = now.buckets[i] - s.reported.buckets[i]
	}
	s.reported = now
	return c
}

// Report returns the gauges, and the counts since the previous call, under the names that Envoy uses.
// It must be called periodically, because it also removes released counters.
func (r *Registry) Report(now time.Time) []*dto.MetricFamily {
	if r == nil {
		return nil
	}
	r.reporting.Lock()
	defer r.reporting.Unlock()
	var sent totals
	var changes []change
	all := r.list()
	r.sweep()
	for _, s := range all {
		if c := s.takeChange(); s.kind == listenerKind {
			for i, n := range c.classes {
				sent.classes[i] += n
			}
		} else if s.reported != (totals{}) || !c.idle() {
			changes = append(changes, c)
		}
	}
	if len(changes) > maxReported {
		changes = slices.DeleteFunc(changes, change.idle)
	}
	// A server parses the names again whenever their order changes.
	slices.SortFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.of.kind, b.of.kind), cmp.Compare(a.of.name, b.of.name))
	})
	out := report{at: now.UnixMilli()}
	for i, class := range classNames {
		out.counter("http.edge.downstream_rq_"+class, sent.classes[i])
	}
	for _, c := range changes[:min(len(changes), maxReported)] {
		out.change(c)
	}
	r.reportCalls(&out)
	return out.families
}

type report struct {
	at       int64
	families []*dto.MetricFamily
}

func (r *report) change(c change) {
	prefix := "vhost.all.route." + c.of.name
	if c.of.kind == serviceKind {
		prefix = "cluster." + c.of.name
		r.gauge(prefix+".upstream_rq_active", c.of.active.Load())
		r.gauge(prefix+".upstream_cx_active", c.of.connections.Load())
		r.gauge(prefix+".outlier_detection.ejections_active", c.of.ejected.Load())
	}
	for i, class := range classNames {
		if c.of.reported.classes[i] > 0 {
			r.counter(prefix+".upstream_rq_"+class, c.classes[i])
		}
	}
	r.histogram(prefix+".upstream_rq_time", &c.buckets)
}

func (r *report) histogram(name string, buckets *[len(bounds) + 1]uint64) {
	var count uint64
	h := &dto.Histogram{SampleCount: &count}
	for i, n := range buckets {
		if count += n; n > 0 && i < len(bounds) {
			h.Bucket = append(h.Bucket, &dto.Bucket{CumulativeCount: new(count), UpperBound: new(resources.FigureBounds[i])})
		}
	}
	r.add(name, dto.MetricType_HISTOGRAM, &dto.Metric{Histogram: h})
}

func (r *report) counter(name string, n uint64) {
	r.add(name, dto.MetricType_COUNTER, &dto.Metric{Counter: &dto.Counter{Value: new(float64(n))}})
}

func (r *report) gauge(name string, n int64) {
	r.add(name, dto.MetricType_GAUGE, &dto.Metric{Gauge: &dto.Gauge{Value: new(float64(n))}})
}

func (r *report) add(name string, t dto.MetricType, m *dto.Metric) {
	m.TimestampMs = &r.at
	r.families = append(r.families, &dto.MetricFamily{Name: &name, Type: &t, Metric: []*dto.Metric{m}})
}
