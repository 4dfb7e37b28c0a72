package policy

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestNormalizeRoute_MatchesTheTargetOnlyByPattern(t *testing.T) {
	for name, isValid := range map[string]bool{":path": true, ":Authority": true, ":method": false, "host": false} {
		values := map[string]string{name: "a"}
		for i, m := range []*pb.RouteMatch{{Headers: values}, {HeaderPatterns: values}, {Except: &pb.RouteExceptions{HeaderPatterns: values}}} {
			if err := NormalizeRoute(&pb.Route{Hosts: []string{"*"}, Service: "web", Match: m}); (err == nil) != (isValid && i > 0) {
				t.Errorf("%v: %v", m, err)
			}
		}
	}
	if normalHTTPRule("rule", &pb.HTTPRule{HeaderPatterns: map[string]string{":path": "/a"}}) == nil {
		t.Error("an intention matches :path as a header")
	}
}
