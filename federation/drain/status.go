package drain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// The values of pb.Drain.State.
const (
	Draining   = "draining"
	Drained    = "drained"
	Paused     = "paused"
	Undraining = "undraining"
	Aborted    = "aborted"
	Ended      = "ended"
)

// Place names the region or zone of a drain in a response.
func Place(d *pb.Drain) string {
	if d.GetZone() == "" {
		return "region " + d.GetRegion()
	}
	return fmt.Sprintf("zone %s of region %s", d.GetZone(), d.GetRegion())
}

// Command returns the command with a verb for the place of a drain in a response.
func Command(verb string, d *pb.Drain) string {
	text := "supercluster region " + verb + " " + d.GetRegion()
	if d.GetZone() != "" {
		text += " --zone " + d.GetZone()
	}
	return text
}

func nameOf(v *registry.View, id string) string {
	if r, ok := plan.DrainedRegion(v, &pb.Drain{Region: id}); ok && id != "" {
		return r.Name
	}
	return id
}

// describe returns an order for a response, with its state and the members that lack that state.
func describe(v *registry.View, d *pb.Drain, members []member) *pb.Drain {
	out := public(d)
	out.Region, out.Author, out.PausedBy = nameOf(v, d.GetRegion()), nameOf(v, d.GetAuthor()), nameOf(v, d.GetPausedBy())
	switch {
	case d.GetPausedBy() != "" && d.GetEnds() != nil:
		out.State = Aborted
	case finished(d, time.Now()) && d.GetPausedBy() == "", d.GetReplaced() && d.GetPercent() == 0:
		out.State = Ended
	case d.GetUndrain():
		out.State = Undraining
	case d.GetPausedBy() != "":
		out.State = Paused
	case d.GetPercent() == 100 && !verifying(d, time.Now()):
		out.State = Drained
	default:
		out.State = Draining
	}
	for _, m := range members {
		theirs := find(m.Region.GetDrains(), d)
		if (theirs == nil || theirs.GetPercent() != d.GetPercent()) && !d.GetReplaced() {
			out.Pending = append(out.Pending, m.Name)
		}
	}
	return out
}

// latest returns the current copy of an order. If there is none, the order has been replaced.
func latest(v *registry.View, d *pb.Drain) *pb.Drain {
	gone := public(d)
	gone.Percent, gone.Replaced = 0, true
	return cmp.Or(find(registry.DrainsOf(v), d), gone)
}

// List returns the current orders, and the past drains that have a report.
func (c *Controller) List(ctx context.Context) ([]*pb.Drain, error) {
	all, err := c.past(ctx)
	v := c.cfg.Views.View()
	all = slices.DeleteFunc(all, func(d *pb.Drain) bool { return find(registry.DrainsOf(v), d) != nil })
	all = append(all, registry.DrainsOf(v)...)
	members := c.members(v)
	for n, d := range all {
		all[n] = describe(v, latest(v, d), members)
	}
	slices.SortFunc(all, newestFirst)
	return all, err
}

// Report returns the report of a drain. Only the leader can get the parts of the members.
func (c *Controller) Report(ctx context.Context, id string, visible Visible) (*pb.DrainReport, error) {
	v := c.cfg.Views.View()
	report, err := c.gather(ctx, v, &pb.DrainQuestion{Id: id}, visible)
	if err != nil {
		return nil, err
	}
	return c.present(v, latest(v, report.GetDrain()), report), nil
}

// present completes a report, and leaves out the callers that it has nothing to say about.
func (c *Controller) present(v *registry.View, d *pb.Drain, report *pb.DrainReport) *pb.DrainReport {
	members := c.members(v)
	if report.Drain = describe(v, d, nil); find(registry.DrainsOf(v), d) != nil {
		report.Drain = describe(v, latest(v, d), members)
	}
	report.Services = slices.DeleteFunc(report.GetServices(), func(row *pb.DrainedService) bool {
		return row.GetBefore()+row.GetAfter() == 0 && row.GetResponsesDuring() == nil && row.GetKept() == ""
	})
	if !d.GetReplaced() {
		report.Warnings = append(report.Warnings, warnings(v, d, members)...)
	}
	return limited(report, maxResponseBytes)
}

// warnings names the traffic that an order does not reach.
func warnings(v *registry.View, d *pb.Drain, members []member) (all []string) {
	shown := describe(v, d, nil)
	for _, name := range strangers(v, members) {
		all = append(all, fmt.Sprintf("the callers in region %q do not follow, because it has not joined: run the command there too", name))
	}
	switch target, known := plan.DrainedRegion(v, d); {
	case d.GetUndrain():
	case d.GetZone() != "" && d.GetAuthor() != d.GetRegion():
		all = append(all, fmt.Sprintf("namespaces that region %q does not share are not drained: to include them, run the command there", shown.GetRegion()))
	case d.GetAuthor() != d.GetRegion():
		all = append(all, fmt.Sprintf("namespaces that region %q does not share are not drained, and their services are not listed: "+
			"before you stop instances, run the command there too", shown.GetRegion()))
	case known && !target.IsLocal():
		all = append(all, fmt.Sprintf("the services of namespaces that region %q does not share are not listed: "+
			"before you stop instances, run `supercluster region drains %s` there", shown.GetRegion(), d.GetId()))
	}
	for _, m := range members {
		if text := m.keeps(d); text != "" {
			all = append(all, fmt.Sprintf("region %q %s: run `%s` there too", m.Name, text, Command("undrain", shown)))
		}
	}
	for _, x := range registry.DrainsOf(v) {
		if _, known := plan.DrainedRegion(v, x); known && x.GetPercent() > 0 && !plan.SamePlace(x, d) {
			all = append(all, Place(describe(v, x, nil))+" is drained by another order")
		}
	}
	return all
}

// keeps says what an undrain leaves of the drains of a member, or returns "". Until the member has seen the
// undrain, as in a dry run, only the member knows whether its other namespaces need the drain.
func (m member) keeps(d *pb.Drain) (text string) {
	for _, x := range m.Region.GetDrains() {
		switch {
		case !d.GetUndrain() || !plan.SamePlace(x, d) || x.GetPercent() == 0:
		case x.GetReplaced():
			return "keeps the drain for namespaces that it does not share"
		case !x.GetUndrain() && x.GetAuthor() == idOf(m.RegionView) && x.GetAuthor() != d.GetAuthor():
			text = "ordered the drain, and keeps it for any namespaces that it does not share"
		}
	}
	return text
}
