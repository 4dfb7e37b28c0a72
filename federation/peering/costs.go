package peering

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Costs that operators set for other regions replace the measured round trip. They are part of this region's document.

// Costs returns the costs that operators set, by region.
func (g *Registry) Costs() map[[16]byte]time.Duration {
	costs := map[[16]byte]time.Duration{}
	for _, c := range g.sharedDocument().GetCosts() {
		if id, ok := ParseID(c.GetRegion()); ok {
			costs[id] = c.GetCost().AsDuration()
		}
	}
	return costs
}

// MaxCosts bounds the regions with such a cost.
const MaxCosts = 256

// SetCost sets the cost of a region; nil removes it, so that the measured round trip counts again. It returns all costs that are set.
func (g *Registry) SetCost(ctx context.Context, name string, cost *time.Duration, w record.Writer) ([]*pb.RegionCost, error) {
	id, err := g.PeerNamed(name)
	if err != nil {
		return nil, err
	}
	if g.IsGroup(id) {
		return nil, fault.Field("region", "%q is a group, which receives no traffic and so has no cost", name)
	}
	text := hex.EncodeToString(id[:])
	doc, err := g.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		doc.Costs = slices.DeleteFunc(doc.Costs, func(c *pb.RegionCost) bool { return c.GetRegion() == text })
		if cost != nil {
			doc.Costs = append(doc.Costs, &pb.RegionCost{Region: text, Cost: durationpb.New(*cost)})
		}
		if len(doc.Costs) > MaxCosts {
			return fault.New(fault.TooLarge, "costs are set for %d regions; the limit is %d", len(doc.Costs), MaxCosts).
				WithHint("remove a cost with `supercluster region cost unset REGION`")
		}
		return nil
	})
	return doc.GetCosts(), err
}
