package drain

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// place is the region or zone of a drain. It has no instances if the region is not known.
type place plan.Place

func placeOf(v *registry.View, d *pb.Drain) place {
	if r, ok := plan.DrainedRegion(v, d); ok {
		return place{r.Alias, d.GetZone()}
	}
	return place{}
}

func (at place) has(i *registry.InstanceView) bool {
	return i.Key.Scope == at.Alias && (at.Zone == "" || i.Instance.GetZone() == at.Zone)
}

// shareIn returns the fraction of a plan's traffic that the place gets.
func (at place) shareIn(p *plan.Plan) (share float64) {
	if len(p.Tiers) == 0 {
		return 0
	}
	for _, l := range p.Tiers[0].Localities {
		if l.Endpoints[0].Scope == at.Alias && (at.Zone == "" || l.Zone == at.Zone) {
			share += float64(l.Weight)
		}
	}
	return share / float64(p.Tiers[0].Weight())
}

func serviceOf(row *pb.DrainedService) registry.ServiceKey {
	return registry.ServiceOf(row.GetTenant(), row.GetNamespace(), row.GetName())
}

// rowOf describes where the callers of this region send the traffic of a service, as both before and after.
func rowOf(v *registry.View, reach *plan.Reach, k registry.ServiceKey, at place) *pb.DrainedService {
	p, _ := plan.For(v, reach, plan.Client{}, plan.Query{Service: k, Portless: true, Via: plan.Mutual})
	row := &pb.DrainedService{
		Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name, Before: at.shareIn(&p), After: at.shareIn(&p), Fixed: p.Failover.Weights != nil,
	}
	for _, r := range p.Regions {
		if region, ok := v.RegionAt(r.Alias); ok && (r.Usable || r.Share > 0) {
			row.Shares = append(row.Shares, &pb.DrainShare{Region: idOf(region), Before: r.Share, After: r.Share, Capacity: r.Capacity})
		}
		if r.Alias == at.Alias && row.GetAfter() > 0 {
			row.Kept = r.Kept
		}
	}
	if p.Drains && row.GetKept() == "" && at.Alias != 0 {
		row.Kept = keptByOthers(v, reach, &p, at)
	}
	return row
}

// keptByOthers returns the reason if traffic that does not follow the main plan of a service stays in a place.
func keptByOthers(v *registry.View, reach *plan.Reach, main *plan.Plan, at place) string {
	k := main.Query.Service
	keeps := func(q plan.Query) bool {
		q.Service = k
		p, _ := plan.For(v, reach, plan.Client{}, q)
		return at.shareIn(&p) > 0 && slices.ContainsFunc(p.Regions, func(r plan.Region) bool { return r.Alias == at.Alias && r.Kept != "" })
	}
	s, _ := v.Service(k)
	for _, port := range s.Ports() {
		if keeps(plan.Query{Port: port, Via: plan.Mutual}) {
			return fmt.Sprintf("too few instances elsewhere have the port %q", port)
		}
	}
	for _, tag := range s.Tags()[:min(len(s.Tags()), maxTags)] {
		if keeps(plan.Query{Tag: tag, Portless: true, Via: plan.Mutual}) {
			return fmt.Sprintf("lookups of the tag %q stay, because too few instances elsewhere have it", tag)
		}
	}
	for _, r := range v.RoutesTo(k.In(), k.Name) {
		for _, b := range r.Route.GetBackends() {
			leads := b.GetService() == k.Name && cmp.Or(b.GetNamespace(), r.Route.GetNamespace()) == k.Namespace
			if leads && b.GetRegion() != "" && keeps(plan.Query{Port: b.GetPort(), Region: b.GetRegion(), Via: plan.Mutual}) {
				return keptByRoute + ": " + r.Route.GetNamespace() + "/" + r.Route.GetName()
			}
		}
	}
	if keeps(plan.Query{Portless: true}) {
		return "clients outside the mesh cannot use the regions behind mesh gateways"
	}
	return ""
}

// maxTags bounds the tags of a service that are checked, since each instance can have its own.
const maxTags = 8

// update replaces what a row says about the time after the change.
func update(row, now *pb.DrainedService) {
	for _, s := range now.GetShares() {
		s.Before = 0
	}
	for _, was := range row.GetShares() {
		if s := first(now.GetShares(), func(s *pb.DrainShare) bool { return s.GetRegion() == was.GetRegion() }); s != nil {
			s.Before = was.GetBefore()
		} else if was.GetBefore() > 0 {
			now.Shares = append(now.Shares, &pb.DrainShare{Region: was.GetRegion(), Before: was.GetBefore()})
		}
	}
	row.Shares, row.After, row.Kept, row.Fixed = now.GetShares(), now.GetAfter(), now.GetKept(), now.GetFixed()
}

func callable(s *registry.ServiceView) bool {
	return !s.HoldsNodes() && s.Key.Name != plan.MeshGatewayService
}

// affected returns the services to which a drain applies.
func affected(v *registry.View, d *pb.Drain) (all []registry.ServiceKey) {
	at := placeOf(v, d)
	for s := range v.AllServices() {
		if callable(s) && covers(d, plan.DrainScope(v, s.Key.In())) && slices.ContainsFunc(s.Instances, at.has) {
			all = append(all, s.Key)
		}
	}
	return all
}

func withoutLoads(reach *plan.Reach) *plan.Reach {
	byHealth := *cmp.Or(reach, &plan.Reach{})
	byHealth.Loads = nil
	return &byHealth
}

// preview compares the current plans with those that a drain gives by health alone.
func (c *Controller) preview(v *registry.View, d *pb.Drain, traffic sample) *pb.DrainReport {
	report, at, reach := &pb.DrainReport{Drain: d}, placeOf(v, d), c.cfg.Reach()
	next, byHealth := registry.WithDrains(v, append([]*pb.Drain{d}, registry.DrainsOf(v)...)), withoutLoads(reach)
	for _, k := range affected(v, d) {
		row := rowOf(v, reach, k, at)
		update(row, rowOf(next, byHealth, k, at))
		row.Rate, report.Services = traffic.rate(k), append(report.Services, row)
	}
	return report
}

// refresh updates a report from the current plans. It adds the services that it lacks.
func (c *Controller) refresh(v *registry.View, d *pb.Drain, report *pb.DrainReport) {
	report.Drain, report.Omitted = proto.CloneOf(d), 0
	rows, at, reach := map[registry.ServiceKey]*pb.DrainedService{}, placeOf(v, d), c.cfg.Reach()
	for _, row := range report.GetServices() {
		rows[serviceOf(row)] = row
		update(row, rowOf(v, reach, serviceOf(row), at))
	}
	for _, k := range affected(v, d) {
		if rows[k] == nil {
			row := rowOf(registry.WithDrains(v, nil), withoutLoads(reach), k, at)
			update(row, rowOf(v, reach, k, at))
			report.Services = append(report.Services, row)
		}
	}
}

// current describes the services that have traffic or a capacity.
func (c *Controller) current(v *registry.View, traffic sample) *pb.DrainReport {
	report, reach := &pb.DrainReport{}, c.cfg.Reach()
	for s := range v.AllServices() {
		if rate := traffic.rate(s.Key); callable(s) && (rate > 0 || plan.FailoverOf(v, s.Key, "").Capacity > 0) {
			row := rowOf(v, reach, s.Key, place{})
			row.Rate, report.Services = rate, append(report.Services, row)
		}
	}
	return report
}

// limited returns a report with as many rows as fit into a size: first those with a problem, then the busiest.
func limited(r *pb.DrainReport, size int) *pb.DrainReport {
	rank := func(row *pb.DrainedService) int {
		return slices.Index([]bool{row.GetErrorsRose(), row.GetUtilization() > 1, row.GetKept() != "", true}, true)
	}
	rows := slices.SortedFunc(slices.Values(r.GetServices()), func(a, b *pb.DrainedService) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(b.GetRate(), a.GetRate()), serviceOf(a).Compare(serviceOf(b)), cmp.Compare(a.GetCallers(), b.GetCallers()))
	})
	n := 0
	for ; n < len(rows) && size > 0; n++ {
		size -= proto.Size(rows[n])
	}
	return &pb.DrainReport{Drain: r.GetDrain(), Services: rows[:n], Omitted: r.GetOmitted() + uint32(len(rows)-n), Warnings: r.GetWarnings()}
}
