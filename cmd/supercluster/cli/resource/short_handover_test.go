package resource

import (
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

func TestPresume(t *testing.T) {
	former := []*pb.Instance{{Port: 1, Health: pb.Health_HEALTH_PASSING}, {Port: 2, Health: pb.Health_HEALTH_CRITICAL}}
	for _, tt := range []struct {
		former      []*pb.Instance
		others      bool
		ports, want []uint32
	}{
		{former, false, []uint32{1, 2, 3}, []uint32{1}},
		{former, false, []uint32{2, 3}, []uint32{3}},
		{former, true, []uint32{3}, nil},
		{nil, false, []uint32{3}, nil},
	} {
		var instances []*pb.Instance
		for _, port := range tt.ports {
			instances = append(instances, &pb.Instance{Port: port})
		}
		presume(instances, tt.former, tt.others)
		var got []uint32
		for _, in := range instances {
			if in.GetHealth() == pb.Health_HEALTH_PASSING {
				got = append(got, in.GetPort())
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%v: %v pass, want %v", tt.ports, got, tt.want)
		}
	}
}

func TestNoteTakeover_MovesTheWarningToTheRoute(t *testing.T) {
	for _, onlyHere := range []bool{true, false} {
		route := applied{Kind: record.KindRoute, Name: "shop", Message: &pb.Route{Name: "shop"}, onlyHere: onlyHere}
		service := applied{Entry: route.Generate(record.KindService, &pb.Service{Name: "shop"}, "to")}
		service.Warnings = []string{registry.TakeoverWarning}
		noteTakeover([]*applied{&service, &route})
		if len(service.Warnings) > 0 || slices.Contains(route.Warnings, registry.TakeoverWarning) != onlyHere {
			t.Errorf("only here: %t: service %q, route %q", onlyHere, service.Warnings, route.Warnings)
		}
	}
}
