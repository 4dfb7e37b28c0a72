package drain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// Request is a call of DrainRegion that is authorized.
type Request struct {
	*pb.DrainRegionRequest
	Target    *registry.RegionView
	Principal string
	Visible   Visible
}

// Start orders a drain or an undrain, and returns its preview. Only the leader may call it.
func (c *Controller) Start(ctx context.Context, req Request) (*pb.DrainReport, error) {
	if err := req.checkTimes(); err != nil {
		return nil, err
	}
	v := c.cfg.Views.View()
	d, _, err := c.orderFor(v, req)
	if err != nil {
		return nil, err
	}
	// The checks cover all services, also those that the caller may not read.
	whole, err := c.gather(ctx, v, &pb.DrainQuestion{Preview: public(d)}, func(registry.ServiceKey) bool { return true })
	if err != nil {
		return nil, err
	}
	for _, rows := range byService(whole.GetServices()) {
		fit(rows, describe(v, d, nil))
	}
	report := proto.CloneOf(whole)
	report.Services = slices.DeleteFunc(report.GetServices(), func(row *pb.DrainedService) bool { return !req.Visible(serviceOf(row)) })
	for _, rows := range byService(report.GetServices()) {
		keepExcess(rows, describe(v, d, nil))
	}
	if req.GetDryRun() {
		report = c.present(v, d, report)
		report.Drain.Id, report.Drain.State = "", ""
		return report, nil
	}
	if err := c.locked(ctx, func(ctx context.Context) (err error) {
		var running bool
		if d, running, err = c.orderFor(c.cfg.Views.View(), req); err != nil || running {
			return err
		}
		if err := overloads(d, whole, req.Visible); err != nil {
			return err
		}
		d.Verify = needsVerifying(v, d, whole)
		return c.step(ctx, proto.CloneOf(d))
	}); err != nil {
		return nil, err
	}
	return c.present(c.cfg.Views.View(), d, report), nil
}

// needsVerifying reports whether the last step of a drain may have responses to evaluate. An immediate drain that
// replaces a paused one is not verified, so that an operator can accept the errors.
func needsVerifying(v *registry.View, d *pb.Drain, preview *pb.DrainReport) bool {
	if d.GetUndrain() || d.GetEnds() != nil || d.GetFromPercent() == 100 || d.GetOver() == nil && pausedBefore(v, d) != nil {
		return false
	}
	return d.GetOver().AsDuration() >= reportLag || slices.ContainsFunc(preview.GetServices(), func(row *pb.DrainedService) bool {
		return row.GetRate() > 0 && row.GetAfter() < row.GetBefore()
	})
}

// pausedBefore returns the paused drain that a new order replaces, or nil.
func pausedBefore(v *registry.View, d *pb.Drain) *pb.Drain {
	last := first(registry.DrainsOf(v), func(x *pb.Drain) bool { return plan.SamePlace(x, d) })
	if last.GetPausedBy() == "" || last.GetEnds() != nil {
		return nil
	}
	return last
}

// overloads rejects a drain that does not fit, if it can neither yield to the load nor approach it in steps.
func overloads(d *pb.Drain, preview *pb.DrainReport, visible Visible) error {
	row := first(preview.GetServices(), func(row *pb.DrainedService) bool {
		return row.GetUtilization() > 1 && row.GetAfter() < row.GetBefore() && (row.GetFixed() || d.GetZone() != "")
	})
	if row == nil || d.GetUndrain() || d.GetEnds() != nil || d.GetOver() != nil && d.GetPercent() < 100 {
		return nil
	}
	const hint = "add instances, or use --over, so that the drain pauses when errors rise"
	if !visible(serviceOf(row)) {
		return fault.New(fault.Conflict, "the traffic of a service that you may not read does not fit").WithHint(hint)
	}
	return fault.New(fault.Conflict, "the traffic of %s/%s/%s does not fit: it needs %.0f%% of the remaining capacity",
		row.GetTenant(), row.GetNamespace(), row.GetName(), 100*row.GetUtilization()).WithHint(hint)
}

func (req Request) checkTimes() error {
	switch over, duration := req.GetOver().AsDuration(), req.GetDuration().AsDuration(); {
	case over < 0 || over > maxDuration:
		return fault.Field("over", "must be from 0 to 24h")
	case req.GetDuration() == nil:
		return nil
	case req.GetUndrain():
		return fault.Field("duration", "cannot be combined with `undrain`")
	case duration < time.Second || duration > maxDuration:
		return fault.New(fault.Invalid, "a rehearsal must last from 1s to 24h")
	case duration <= over:
		return fault.New(fault.Invalid, "a rehearsal of %s would end before its last step, which is after %s", duration, over)
	}
	return nil
}

// orderFor checks a request, and returns its order, or an equal one that is already running.
func (c *Controller) orderFor(v *registry.View, req Request) (_ *pb.Drain, running bool, _ error) {
	const maxPrincipal = 256
	now, self := time.Now(), idOf(selfOf(v))
	d := &pb.Drain{Region: idOf(req.Target), Zone: req.GetZone(), Undrain: req.GetUndrain(), Author: self, AllNamespaces: true}
	d.Principal = strings.ToValidUTF8(req.Principal[:min(len(req.Principal), maxPrincipal)], "")
	last := first(registry.DrainsOf(v), func(x *pb.Drain) bool { return plan.SamePlace(x, d) })
	issued := slices.MaxFunc([]time.Time{now, last.GetIssued().AsTime().Add(time.Millisecond)}, time.Time.Compare)
	d.Id, d.Issued = fmt.Sprintf("%x%s", issued.UnixMilli(), self[:3]), timestamppb.New(issued)
	d.FromPercent, d.Percent = last.GetPercent(), last.GetPercent()
	if over := req.GetOver().AsDuration(); over > 0 {
		d.Over = durationpb.New(over)
	}
	if req.GetDuration() != nil {
		d.Ends = timestamppb.New(issued.Add(req.GetDuration().AsDuration()))
	}
	if last.GetAllNamespaces() && !finished(last, now) && last.GetPausedBy() == "" && last.GetUndrain() == d.GetUndrain() &&
		proto.Equal(last.GetOver(), d.GetOver()) && lengthOf(last) == lengthOf(d) {
		return last, true, nil
	}
	return d, false, c.check(v, d, last)
}

// lengthOf returns the duration of a rehearsal, or 0.
func lengthOf(d *pb.Drain) time.Duration {
	return max(0, d.GetEnds().AsTime().Sub(d.GetIssued().AsTime()))
}

// check rejects an order that cannot have the intended effect. last is the newest one for its place, or nil.
func (c *Controller) check(v *registry.View, d, last *pb.Drain) error {
	now, name := time.Now(), Place(describe(v, d, nil))
	var same, other *pb.Drain
	for _, x := range registry.DrainsOf(v) {
		switch _, known := plan.DrainedRegion(v, x); {
		case !known || finished(x, now):
		case plan.SamePlace(x, d):
			same = x
		default:
			other = describe(v, x, nil)
		}
	}
	switch {
	case d.GetZone() != "" && (last == nil || !d.GetUndrain() && same == nil) && !inhabited(v, placeOf(v, d)):
		return fault.New(fault.NotFound, "no instance is in %s", name).WithHint("`supercluster lookup SERVICE --all-regions` shows the zones of a service")
	case d.GetUndrain() && same == nil && other != nil && other.GetRegion() == nameOf(v, d.GetRegion()):
		return fault.New(fault.Conflict, "%s is not drained, but %s is", name, Place(other)).WithHint("run `%s`", Command("undrain", other))
	case d.GetOver() != nil && (last.GetPercent() > 0 || same != nil) && canMove(v, placeOf(v, d), func(namespace uint64) bool { return !covers(last, namespace) }):
		return fault.New(fault.Conflict, "cannot take steps from here: the last command for %s, in region %s, did not apply to all namespaces", name, nameOf(v, last.GetAuthor())).
			WithHint("run the command in that region, or without --over")
	case d.GetUndrain():
		return nil
	case other != nil:
		return fault.New(fault.Conflict, "cannot drain %s while %s is %s: only one place can be drained at a time", name, Place(other), other.GetState()).
			WithHint("first run `%s`", Command("undrain", other))
	case d.GetEnds() != nil && same != nil && same.GetEnds() == nil:
		return fault.New(fault.Conflict, "cannot rehearse while %s is drained: the end of the rehearsal would undrain it", name)
	case d.GetZone() == "" && !c.anotherIsUp(v, placeOf(v, d)):
		return fault.New(fault.Conflict, "cannot drain %s: it is the last region that is up", name).WithHint("`supercluster federation status` shows the other regions")
	}
	return nil
}

func inhabited(v *registry.View, at place) bool {
	for s := range v.AllServices() {
		if slices.ContainsFunc(s.Instances, at.has) {
			return true
		}
	}
	return false
}

func (c *Controller) anotherIsUp(v *registry.View, at place) bool {
	reach := c.cfg.Reach()
	for r := range v.Regions() {
		if r.Alias != at.Alias && (r.IsLocal() || reach.Of(r.ID).State == plan.StateUp && (reach == nil || !reach.Island)) {
			return true
		}
	}
	return false
}
