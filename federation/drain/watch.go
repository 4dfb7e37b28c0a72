package drain

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

const (
	sampleEvery, storeEvery = time.Second, 15 * time.Second
	// reportLag is the shortest interval of Envoy's reports, so until then they are about the time before the drain. Waiting
	// for sidecars with a longer one would miss errors of the other proxies, whereas earlier responses add no excess.
	reportLag = 5 * time.Second
	// settleTime is how long after a step the reports can still include earlier responses.
	settleTime = 2*reportLag + noticeTime
	// afterwards is how long responses are counted after the last step, unless the drain is a rehearsal.
	afterwards = time.Minute
	// Errors have risen when a service has had minExcess more than its earlier rate plus tolerance would give.
	tolerance, minExcess = 0.02, 10
	// unknownRate is the error rate that a service without earlier responses may have.
	unknownRate = 0.1
)

// watch collects the report of a drain for the callers in this region.
type watch struct {
	report          *pb.DrainReport
	sampled, stored time.Time
	// excess has the errors of each service beyond its earlier rate. Good periods reduce it.
	// otherExcess is the same for otherFailures.
	excess, otherExcess map[registry.ServiceKey]float64
	// hung is for how long the requests of each service have hung.
	hung map[registry.ServiceKey]time.Duration
	// drainedCalls and the first sample are the baselines of the failures that cause no 5xx response.
	drainedCalls summaries
	first        sample
	// steps are those that this leader has seen, the oldest first.
	steps []takenStep
	// good has the last percentage at which each service had responses, and no more errors than usual.
	good map[registry.ServiceKey]uint32
}

// takenStep is the percentage of a drain from a point in time.
type takenStep struct {
	percent uint32
	since   time.Time
}

func newWatch(now time.Time) *watch {
	return &watch{
		report: &pb.DrainReport{}, sampled: now, good: map[registry.ServiceKey]uint32{}, drainedCalls: summaries{},
		excess: map[registry.ServiceKey]float64{}, otherExcess: map[registry.ServiceKey]float64{},
		hung: map[registry.ServiceKey]time.Duration{},
	}
}

// watched reports whether the responses of a drain are still counted.
func watched(d *pb.Drain, now time.Time) bool {
	return canGoBack(d, now) || !d.GetUndrain() && !d.GetReplaced() && d.GetPausedBy() == "" && !finished(d, now) &&
		now.Sub(d.GetIssued().AsTime()) < d.GetOver().AsDuration()+afterwards
}

// measure adds the current responses to the reports, and takes back the steps of the drains whose errors have risen.
func (c *Controller) measure(ctx context.Context, v *registry.View, all []*pb.Drain) {
	for _, d := range all {
		w, now := c.watches[d.GetId()], time.Now()
		if w == nil || now.Sub(w.sampled) < sampleEvery {
			continue
		}
		if d.GetPercent() != w.report.GetDrain().GetPercent() {
			c.refresh(v, d, w.report)
		}
		if rose := w.evaluate(d, c.sample(ctx, w.question(v)), now); rose != nil {
			rose.ErrorsRose, d.PausedBy, w.stored = true, cmp.Or(d.GetPausedBy(), idOf(selfOf(v))), time.Time{}
			c.cfg.Log.Warn("stopping a drain, because errors have risen", "id", d.GetId(),
				"tenant", rose.GetTenant(), "namespace", rose.GetNamespace(), "service", rose.GetName())
		}
	}
}

// evaluate adds a sample. If the errors of a service have risen, it lowers the drain's percentage and returns that service.
func (w *watch) evaluate(d *pb.Drain, s sample, now time.Time) *pb.DrainedService {
	if len(w.steps) == 0 || w.percentAt(now) != d.GetPercent() {
		w.steps = append(w.steps, takenStep{d.GetPercent(), now})
	}
	period, since := min(now.Sub(w.sampled), reportLag), w.steps[len(w.steps)-1].since
	w.sampled = now
	rose := w.count(s, period, d.GetOver() == nil && d.GetEnds() == nil && now.Sub(d.GetIssued().AsTime()) < 2*reportLag+sampleEvery)
	switch {
	case d.GetPausedBy() != "" && now.Sub(since) < settleTime:
		clear(w.excess) // these errors belong to the steps that were undone
		clear(w.otherExcess)
		clear(w.hung)
		return nil
	case rose == nil, !canGoBack(d, now.Add(noticeTime)):
		return nil
	case d.GetPausedBy() != "": // the step that was good no longer is
		d.Percent = 0
	default:
		good := min(w.good[serviceOf(rose)], w.percentAt(since.Add(-time.Nanosecond)))
		d.Percent = min(d.GetPercent(), max(good, d.GetFromPercent()))
	}
	return rose
}

// percentAt returns the step that applied at a time, or 0 if that is not known.
func (w *watch) percentAt(at time.Time) (percent uint32) {
	for _, s := range w.steps {
		if !s.since.After(at) {
			percent = s.percent
		}
	}
	return percent
}

func errorRate(s *pb.ResponseSummary) float64 { return s.GetErrors() / cmp.Or(s.GetResponses(), 1) }

// count adds the responses of a period. It returns a service whose traffic has moved and whose errors have risen,
// or nil. The traffic of a destination's own callers has not moved, but their errors count too.
//
// early is set while the reports can include responses from before an immediate drain. The growing errors of a service that
// was already failing must not send its traffic back.
func (w *watch) count(s sample, period time.Duration, early bool) (rose *pb.DrainedService) {
	for _, row := range w.report.GetServices() {
		k := serviceOf(row)
		now, before := s.responses[k], row.GetResponsesBefore()
		row.ResponsesDuring, row.Rate = add(row.GetResponsesDuring(), now, period.Seconds()), s.rate(k)
		if early && errorRate(before) > tolerance {
			continue
		}
		w.otherExcess[k] = max(0, w.otherExcess[k]+w.otherFailures(row, s, period)*period.Seconds())
		usual := 1.25*errorRate(before) + tolerance // frequent errors vary more
		if now != nil && errorRate(now) <= usual-tolerance/2 && w.excess[k]+w.otherExcess[k] == 0 && w.overdue(k, s) < 1 {
			w.good[k] = w.percentAt(w.sampled.Add(-settleTime))
		}
		if before == nil {
			usual = unknownRate
		}
		w.excess[k] = max(0, w.excess[k]+(now.GetErrors()-usual*now.GetResponses())*period.Seconds())
		fails := w.hangs(k, s, period) || max(w.excess[k], w.otherExcess[k]) >= minExcess
		if fails && (row.GetKept() == "" || row.GetAfter() < row.GetBefore()) {
			rose = row
		}
	}
	return rose
}

// keepReports begins, stores and ends the reports. v is the view before next applies. A report that cannot be
// stored does not hold up its drain.
func (c *Controller) keepReports(ctx context.Context, v *registry.View, next []*pb.Drain) {
	now := time.Now()
	for _, d := range next {
		if c.watches[d.GetId()] == nil && watched(d, now) {
			c.watches[d.GetId()] = c.begin(ctx, v, d)
		}
	}
	for id, w := range c.watches {
		d := find(next, w.report.GetDrain())
		if d == nil || !watched(d, now) {
			delete(c.watches, id)
		} else if now.Sub(w.stored) < max(storeEvery, now.Sub(d.GetIssued().AsTime())/4) {
			continue
		}
		if was := find(registry.DrainsOf(v), w.report.GetDrain()); was.GetPercent() > 0 {
			c.refresh(v, was, w.report)
		}
		if d != nil {
			w.report.Drain.PausedBy = d.GetPausedBy()
		}
		w.stored = now
		if err := c.storeReport(ctx, w.report); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("cannot store the report of a drain", "id", id, "error", err)
		}
	}
}

// begin continues the report of an earlier leader, or records the traffic before the first step.
func (c *Controller) begin(ctx context.Context, v *registry.View, d *pb.Drain) *watch {
	current, w := c.sample(ctx, askRates), newWatch(time.Now())
	w.first = current
	if _, err := c.load(ctx, keyOf(reportPrefix+d.GetId()), w.report); err == nil && find([]*pb.Drain{w.report.GetDrain()}, d) != nil {
		return w
	}
	before := c.baselineOf(ctx, v, d)
	w.report, w.sampled = c.preview(v, proto.CloneOf(d), current), time.Now().Add(reportLag)
	for _, row := range w.report.GetServices() {
		k := serviceOf(row)
		row.ResponsesBefore = before[k]
		// An immediate drain can be the reaction to errors that have just begun, and must not be undone because of them.
		if d.GetOver() == nil && d.GetEnds() == nil && errorRate(current.responses[k]) > errorRate(before[k]) {
			row.ResponsesBefore = add(nil, current.responses[k], reportLag.Seconds())
		}
	}
	return w
}

// baselineOf returns the responses with which those of a drain are compared. The errors that paused its last attempt must
// not count as usual, so the baseline of that attempt applies where it is better.
func (c *Controller) baselineOf(ctx context.Context, v *registry.View, d *pb.Drain) map[registry.ServiceKey]*pb.ResponseSummary {
	before, last, report := c.sample(ctx, askBaseline).responses, pausedBefore(v, d), &pb.DrainReport{}
	if last == nil {
		return before
	}
	if _, err := c.load(ctx, keyOf(reportPrefix+last.GetId()), report); err != nil {
		return before
	}
	for _, row := range report.GetServices() {
		if k := serviceOf(row); errorRate(row.GetResponsesBefore()) < errorRate(before[k]) {
			before[k] = row.GetResponsesBefore()
		}
	}
	return before
}
