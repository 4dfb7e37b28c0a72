package drain

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/spill"
	"supercluster/registry"
)

func byService(rows []*pb.DrainedService) map[registry.ServiceKey][]*pb.DrainedService {
	all := map[registry.ServiceKey][]*pb.DrainedService{}
	for _, row := range rows {
		all[serviceOf(row)] = append(all[serviceOf(row)], row)
	}
	return all
}

func numberOf(region string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(region)) // a hash never fails
	return h.Sum64()
}

// fit plans the previewed rows of one service by their load, as if all traffic left a region that they avoid.
func fit(rows []*pb.DrainedService, d *pb.Drain) {
	var demands []spill.Demand
	capacity := map[uint64]float64{}
	rows = slices.DeleteFunc(rows, func(row *pb.DrainedService) bool {
		demand := spill.Demand{Region: numberOf(row.GetCallers()), Rate: row.GetRate(), Fixed: row.GetFixed()}
		for _, s := range row.GetShares() {
			avoided := !d.GetUndrain() && s.GetRegion() == d.GetRegion() && s.GetAfter() == 0
			if id := numberOf(s.GetRegion()); s.GetCapacity() >= minCapacity && s.GetCapacity() <= maxCapacity && !avoided {
				demand.Options, demand.Shares, capacity[id] = append(demand.Options, id), append(demand.Shares, s.GetAfter()), s.GetCapacity()
			}
		}
		usable := demand.Valid() && len(demand.Options) > 0 && len(demands) < maxRegions
		if usable {
			demands = append(demands, demand)
		}
		return !usable
	})
	for n, row := range rows {
		demands[0], demands[n] = demands[n], demands[0]
		solution, fullest := spill.Solve(capacity, demands), 0.0
		for _, s := range row.GetShares() {
			if at := slices.Index(demands[0].Options, numberOf(s.GetRegion())); at >= 0 {
				if s.After = solution.Shares[at]; s.GetAfter() > 0 {
					fullest = max(fullest, solution.Utilization[numberOf(s.GetRegion())])
				}
			}
		}
		row.Utilization = &fullest
	}
}

// keepExcess corrects the rows of one service after fit: a drained region keeps the traffic that would overload the others.
// The utilization stays that of moving everything.
func keepExcess(rows []*pb.DrainedService, d *pb.Drain) {
	if d.GetUndrain() || d.GetZone() != "" {
		return
	}
	var demands []spill.Demand
	capacity, drained := map[uint64]float64{}, numberOf(d.GetRegion())
	rows = slices.DeleteFunc(rows, func(row *pb.DrainedService) bool { return row.Utilization == nil })
	for _, row := range rows {
		demand := spill.Demand{Region: numberOf(row.GetCallers()), Rate: row.GetRate(), Fixed: row.GetFixed()}
		for _, s := range row.GetShares() {
			if s.GetCapacity() >= minCapacity && s.GetCapacity() <= maxCapacity {
				id := numberOf(s.GetRegion())
				demand.Options, demand.Shares, capacity[id] = append(demand.Options, id), append(demand.Shares, s.GetBefore()), s.GetCapacity()
			}
		}
		if !demand.Valid() {
			return
		}
		demands = append(demands, demand)
	}
	for n, row := range rows {
		demands[0], demands[n] = demands[n], demands[0]
		stays := slices.Index(demands[0].Options, drained)
		if stays < 0 || row.GetFixed() || row.GetAfter() > 0 {
			continue
		}
		shares := spill.SolveDrained(capacity, demands, map[uint64]float64{drained: 1}).Shares
		if shares[stays] == 0 {
			continue
		}
		row.After = shares[stays]
		for _, s := range row.GetShares() {
			if at := slices.Index(demands[0].Options, numberOf(s.GetRegion())); at >= 0 {
				s.After = shares[at]
			}
		}
	}
}

// These bound what a member can make the planner compute.
const minCapacity, maxCapacity, maxRegions = 1e-6, 1e18, 256

// Traffic estimates the traffic between the members, and their remaining capacity.
func (c *Controller) Traffic(ctx context.Context, visible Visible) (*pb.GetRegionTrafficResponse, error) {
	v := c.cfg.Views.View()
	report, err := c.gather(ctx, v, &pb.DrainQuestion{}, visible)
	if err != nil {
		return nil, err
	}
	resp := &pb.GetRegionTrafficResponse{Warnings: report.GetWarnings()}
	for _, name := range strangers(v, c.members(v)) {
		resp.Warnings = append(resp.Warnings, fmt.Sprintf("the callers in region %q are missing, because it has not joined", name))
	}
	flows, regions := map[[2]string]float64{}, map[string]*pb.RegionCapacity{}
	for k, rows := range byService(report.GetServices()) {
		used, capacity := map[string]float64{}, map[string]float64{}
		for _, row := range rows {
			for _, s := range row.GetShares() {
				if rate := row.GetRate() * s.GetAfter(); rate > 0 {
					flows[[2]string{row.GetCallers(), s.GetRegion()}] += rate
					used[s.GetRegion()] += rate
				}
				if s.GetCapacity() > 0 {
					capacity[s.GetRegion()] = s.GetCapacity()
				}
			}
		}
		for name, total := range capacity {
			r := cmp.Or(regions[name], &pb.RegionCapacity{Region: name})
			regions[name], r.Capacity, r.Remaining = r, r.GetCapacity()+total, r.GetRemaining()+max(0, total-used[name])
			if used[name]/total > r.GetUtilization() {
				r.Fullest, r.Utilization = k.Tenant+"/"+k.Namespace+"/"+k.Name, used[name]/total
			}
		}
	}
	for _, ends := range slices.SortedFunc(maps.Keys(flows), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		resp.Flows = append(resp.Flows, &pb.RegionFlow{From: ends[0], To: ends[1], Rate: flows[ends]})
	}
	resp.Capacities = slices.SortedFunc(maps.Values(regions), func(a, b *pb.RegionCapacity) int { return cmp.Compare(a.GetRegion(), b.GetRegion()) })
	return resp, nil
}
