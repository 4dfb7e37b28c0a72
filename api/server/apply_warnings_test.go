//go:build integration

package server

import (
	"fmt"
	"runtime"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// Allocations stand for CPU time. Each login gets a warning, since its callback matches no route.
func TestCheckResources_CostOfLoginsIsLinear(t *testing.T) {
	h := newHarness(t)
	for _, kind := range []pb.TargetKind{pb.TargetKind_TARGET_KIND_ROUTE, pb.TargetKind_TARGET_KIND_SERVICE} {
		cost := func(routes int) float64 {
			var documents []*pb.Document
			for i := range routes {
				name := fmt.Sprint("r", i)
				route := &pb.Route{Name: name, Hosts: []string{name + ".example"}, Prefix: "/app", Service: name}
				login := &pb.Access{Name: name, Target: &pb.Target{Kind: kind, Name: name}, Login: &pb.Login{Issuer: "https://id.example", ClientId: "a"}}
				documents = append(documents,
					documentOf(&pb.Resource{Value: &pb.Resource_Route{Route: route}}), documentOf(&pb.Resource{Value: &pb.Resource_Access{Access: login}}))
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			h.checkDocuments(t, documents...)
			runtime.ReadMemStats(&after)
			return float64(after.Mallocs - before.Mallocs)
		}
		if small := cost(40); cost(400) > 12*small {
			t.Errorf("%v: ten times the documents cost more than 12 times the allocations", kind)
		}
	}
}
