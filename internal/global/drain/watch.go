package drain

import (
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
	excess map[registry.ServiceKey]float64
}

// watched reports whether the responses of a drain are still counted.
func watched(d *pb.Drain, now time.Time) bool {
	return !d.GetUndrain() && (!d.GetReplaced() || canPause(d, now)) && !finished(d, now) &&
		(d.GetEnds() != nil || now.Sub(d.GetIssued().AsTime()) < d.GetOver().AsDuration()+afterwards)
}

// measure adds the current responses to the reports, and pauses the drains whose errors have risen.
func (c *Controller) measure(ctx context.Context, v *registry.View, all []*pb.Drain) {
	for _, d := range all {
		w, now := c.watches[d.GetId()], time.Now()
		if w == nil || now.Sub(w.sampled) < sampleEvery {
			continue
		}
		if d.GetPercent() != w.report.GetDrain().GetPercent() {
			c.refresh(v, d, w.report)
		}
		rose := w.count(c.sample(ctx, askRates), min(now.Sub(w.sampled), reportLag))
		if w.sampled = now; rose != nil && canPause(d, now) {
			rose.ErrorsRose, d.PausedBy, w.stored = true, idOf(selfOf(v)), time.Time{}
			c.cfg.Log.Warn("stopping a drain, because errors have risen", "id", d.GetId(), "tenant", rose.GetTenant(), "namespace", rose.GetNamespace(), "service", rose.GetName())
		}
	}
}

// count adds the responses of a period. It returns a service whose traffic has moved and whose errors have risen,
// or nil. The traffic of a destination's own callers has not moved, but their errors count too.
func (w *watch) count(s sample, period time.Duration) (rose *pb.DrainedService) {
	for _, row := range w.report.GetServices() {
		k := serviceOf(row)
		now, before := s.responses[k], row.GetResponsesBefore()
		row.ResponsesDuring, row.Rate = add(row.GetResponsesDuring(), now, period.Seconds()), s.rate(k)
		usual := 1.25*before.GetErrors()/max(before.GetResponses(), 1) + tolerance // frequent errors vary more
		if before == nil {
			usual = unknownRate
		}
		w.excess[k] = max(0, w.excess[k]+(now.GetErrors()-usual*now.GetResponses())*period.Seconds())
		if w.excess[k] >= minExcess && (row.GetKept() == "" || row.GetAfter() < row.GetBefore()) {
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
	w := &watch{report: &pb.DrainReport{}, sampled: time.Now(), excess: map[registry.ServiceKey]float64{}}
	if _, err := c.load(ctx, keyOf(reportPrefix+d.GetId()), w.report); err == nil && find([]*pb.Drain{w.report.GetDrain()}, d) != nil {
		return w
	}
	w.report, w.sampled = c.preview(v, proto.CloneOf(d), c.sample(ctx, askRates)), time.Now().Add(reportLag)
	before := c.sample(ctx, askBaseline)
	for _, row := range w.report.GetServices() {
		row.ResponsesBefore = before.responses[serviceOf(row)]
	}
	return w
}
