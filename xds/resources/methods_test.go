package resources

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

func TestMethodGuard_OnlyWhereMethodsMatter(t *testing.T) {
	plain := ir.Route{Policies: ir.Policies{Resilience: &pb.Resilience{}, Transform: &pb.Transform{}}}
	if methodGuard(ir.Host{Routes: []ir.Route{plain}}) != nil {
		t.Error("a host that ignores methods has the guard")
	}
	access := ir.Policies{Access: &pb.AccessLevels{Levels: []*pb.Access{{}}}}
	for name, r := range map[string]ir.Route{
		"match":   {Rule: &pb.Route{Match: &pb.RouteMatch{Methods: []string{"DELETE"}}}},
		"except":  {Rule: &pb.Route{Match: &pb.RouteMatch{Except: &pb.RouteExceptions{Methods: []string{"DELETE"}}}}},
		"access":  {Policies: access},
		"backend": {Backends: []ir.Backend{{}, {Policies: access}}},
		"waf":     {Policies: ir.Policies{WAF: &pb.Waf{}}},
		"script":  {Policies: ir.Policies{Transform: &pb.Transform{Lua: "x"}}},
	} {
		if guard := methodGuard(ir.Host{Routes: []ir.Route{plain, r}}); len(guard) != 1 || isBarrier(guard[0]) || hasExpression(guard[0].GetMatch()) {
			t.Errorf("%s: got %v, want one entry that does not affect fallbacks", name, guard)
		}
	}
}
