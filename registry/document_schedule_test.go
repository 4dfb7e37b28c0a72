package registry

import (
	"fmt"
	"math/rand/v2"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// randomItems returns routes and policies in two namespaces and three homes.
func randomItems(random *rand.Rand, n int) (items []Item, homes []ItemHome) {
	namespace := func() string { return []string{"default", "shop"}[random.IntN(2)] }
	regions := []string{"", "dc2", "dc3"}[:1+random.IntN(3)]
	for i := range n {
		name, service := fmt.Sprint("n", i), fmt.Sprint("s", random.IntN(4))
		target := []*pb.Target{
			{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: fmt.Sprint("n", random.IntN(n))},
			{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: service},
			{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE},
		}[random.IntN(3)]
		x := ItemOf(record.KindLimit, &pb.Limit{Namespace: namespace(), Name: name, Target: target})
		if random.IntN(2) == 0 {
			x = ItemOf(record.KindRoute, &pb.Route{Namespace: namespace(), Name: name, Backends: []*pb.Backend{{Service: service, Namespace: namespace()}}})
		}
		region := regions[random.IntN(len(regions))]
		items, homes = append(items, x), append(homes, ItemHome{Region: region})
	}
	return items, homes
}

func limitCovers(p *pb.Limit, r *pb.Route) bool {
	to, t := r.GetBackends()[0], p.GetTarget()
	switch t.GetKind() {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		return p.GetNamespace() == r.GetNamespace() && t.GetName() == r.GetName()
	case pb.TargetKind_TARGET_KIND_SERVICE:
		return p.GetNamespace() == to.GetNamespace() && t.GetName() == to.GetService()
	default:
		return p.GetNamespace() == r.GetNamespace() || p.GetNamespace() == to.GetNamespace()
	}
}

func TestScheduleItems_PoliciesPrecedeWhatTheyProtect(t *testing.T) {
	random := rand.New(rand.NewPCG(36, 2))
	for round := range 400 {
		n := 1 + random.IntN(12)
		if round%100 == 0 {
			n = 1200 // more than one transaction holds
		}
		items, homes := randomItems(random, n)
		steps, stepOf, oneHome := ScheduleItems(items, homes), map[int]int{}, true
		for s, step := range steps {
			var together []Item
			for _, i := range step.GetDocuments() {
				if _, twice := stepOf[int(i)]; twice || homes[i] != homes[step.GetDocuments()[0]] || !step.GetTransaction() {
					t.Fatalf("round %d: item %d does not belong in step %v", round, i, step)
				}
				stepOf[int(i)], together, oneHome = s, append(together, items[i]), oneHome && homes[i].Region == ""
			}
			if err := fitTransaction(together); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		if len(stepOf) != n || oneHome && n < 500 && len(steps) != 1 {
			t.Fatalf("round %d: %d of %d items in %d steps", round, len(stepOf), n, len(steps))
		}
		for i, x := range items {
			for k, y := range items {
				policy, _ := x.Message.(*pb.Limit)
				if route, ok := y.Message.(*pb.Route); ok && policy != nil && stepOf[i] > stepOf[k] && limitCovers(policy, route) {
					t.Fatalf("round %d: %v is written after %v", round, policy, route)
				}
			}
		}
	}
}
