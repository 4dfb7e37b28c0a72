package drain

import (
	"math"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func TestKeepExcess_ShowsTheShareThatStaysAndKeepsTheVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		rate, stays float64
		zone        string
		fixed       bool
	}{
		"too much":    {rate: 80, stays: 0.75},
		"fits":        {rate: 40},
		"fixed split": {rate: 80, fixed: true},
		"zone":        {rate: 80, zone: "a"},
	} {
		near := &pb.DrainedService{Callers: "dc1", Rate: c.rate, Fixed: c.fixed, Shares: []*pb.DrainShare{
			{Region: "dc1", Before: 1, After: 1, Capacity: 100}, {Region: "dc2", Capacity: 100},
		}}
		far := &pb.DrainedService{Callers: "dc2", Rate: c.rate, Fixed: c.fixed, Before: 1, Shares: []*pb.DrainShare{
			{Region: "dc2", Before: 1, Capacity: 100}, {Region: "dc1", After: 1, Capacity: 100},
		}}
		d := &pb.Drain{Region: "dc2", Zone: c.zone}
		fit([]*pb.DrainedService{near, far}, d)
		keepExcess([]*pb.DrainedService{near, far}, d)
		for what, pair := range map[string][2]float64{
			"after":          {far.GetAfter(), c.stays},
			"share of dc2":   {far.GetShares()[0].GetAfter(), c.stays},
			"share of dc1":   {far.GetShares()[1].GetAfter(), 1 - c.stays},
			"callers in dc1": {near.GetShares()[0].GetAfter(), 1},
			"utilization":    {far.GetUtilization(), 2 * c.rate / 100},
		} {
			if math.Abs(pair[0]-pair[1]) > 1e-6 {
				t.Errorf("%s: %s: got %v, want %v", name, what, pair[0], pair[1])
			}
		}
		err := overloads(d, &pb.DrainReport{Services: []*pb.DrainedService{far}}, func(registry.ServiceKey) bool { return true })
		if rejected := err != nil; rejected != (c.fixed || c.zone != "") {
			t.Errorf("%s: rejected is %v", name, rejected)
		}
	}
}
