package resources

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strconv"

	"supercluster/registry/plan"
	"supercluster/xds/ir"
)

// GRPCEndpoints returns the endpoints of a cluster for gRPC clients, without draining and unhealthy ones. Within a
// locality these clients ignore the weights of endpoints, but not between localities. So each weight in a zone gets
// its own locality.
func GRPCEndpoints(e *ir.Endpoints) (*Resource, error) { return callEndpoints(e, false) }

// JavaEndpoints is GRPCEndpoints for grpc-java, which keeps calling its last endpoints after an empty assignment. It gets one
// that refuses every connection instead.
func JavaEndpoints(e *ir.Endpoints) (*Resource, error) { return callEndpoints(e, true) }

func callEndpoints(e *ir.Endpoints, neverEmpty bool) (*Resource, error) {
	a := newAssignment(e.Name)
	a.tiers(e.Tiers, a.byWeight)
	if neverEmpty && len(a.localities) == 0 {
		nowhere := plan.Endpoint{Addr: netip.MustParseAddrPort("127.0.0.1:0"), Weight: 1}
		a.locality(plan.Locality{Generation: "no-instances", Endpoints: []plan.Endpoint{nowhere}}, 0)
	}
	a.divideLocalities()
	return Encode(Endpoint, e.Name, a.message())
}

// plainWeight is the default weight of an instance. Its locality has no sub-zone, so it stays the same when another
// instance gets a different weight.
const plainWeight = 100

// byWeight adds one locality for each weight of the endpoints, the heaviest first.
func (a *assignment) byWeight(l plan.Locality, priority uint32) {
	endpoints := slices.Clone(l.Endpoints)
	slices.SortStableFunc(endpoints, func(a, b plan.Endpoint) int { return cmp.Compare(b.InstanceWeight(), a.InstanceWeight()) })
	for len(endpoints) > 0 {
		weight, n := endpoints[0].InstanceWeight(), 1
		for n < len(endpoints) && endpoints[n].InstanceWeight() == weight {
			n++
		}
		part, before := l, len(a.localities)
		part.Endpoints = endpoints[:n]
		a.locality(part, priority)
		if len(a.localities) > before && weight != plainWeight {
			a.localities[before].Locality.SubZone += "weight-" + strconv.FormatUint(uint64(weight), 10)
		}
		// With other localities, gRPC does not reuse a plaintext connection to an address that now requires mutual TLS.
		if len(a.localities) > before && endpoints[0].Mutual {
			a.localities[before].Locality.SubZone += "+mtls"
		}
		if len(a.localities) > before && endpoints[0].Rank > 0 { // some clients refuse a locality that has several priorities
			a.localities[before].Locality.SubZone += "+backup-" + strconv.Itoa(int(endpoints[0].Rank))
		}
		endpoints = endpoints[n:]
	}
}

// divideLocalities sets the weight of each endpoint to its part of its locality. Ring hash multiplies the two weights
// (gRFC A42), and only some libraries normalize them first. So the parts have the same sum in every locality: the least
// common multiple of the sizes, or less if a product would exceed 31 bits.
func (a *assignment) divideLocalities() {
	heaviest := uint64(1)
	for _, l := range a.localities {
		heaviest = max(heaviest, uint64(l.GetLoadBalancingWeight().GetValue())/uint64(len(l.GetLbEndpoints())))
	}
	sum, limit := uint64(1), math.MaxInt32/2/heaviest // rounding at most doubles a part
	for _, l := range a.localities {
		size := uint64(len(l.GetLbEndpoints()))
		sum = min(sum/gcd(sum, size)*size, limit)
	}
	for _, l := range a.localities {
		size := uint64(len(l.GetLbEndpoints()))
		for _, ep := range l.GetLbEndpoints() {
			ep.LoadBalancingWeight.Value = uint32(max(1, (sum+size/2)/size))
		}
	}
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
