package timelineapi

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
)

func TestRedact(t *testing.T) {
	web := registry.ServiceOf("", "shop", "web")
	for _, c := range [][2]*pb.TimelineEvent{
		{{Type: "health", Output: "refused"}, {Type: "health"}},
		{{Type: "drain", Author: "ann"}, {Type: "drain"}},
		{{Type: "spill", Description: "100% to dc2; dc1: a reason"}, {Type: "spill", Description: "100% to dc2"}},
		{{Type: "policy", Kind: "route", Namespace: "edge"}, nil},
		{{Type: "region"}, nil},
	} {
		e := proto.CloneOf(c[0])
		if !redact(func(access.Request) bool { return true }, web, e) || !proto.Equal(e, c[0]) {
			t.Errorf("with all permissions, %v became %v", c[0], e)
		}
		if shown := redact(func(access.Request) bool { return false }, web, e); shown != (c[1] != nil) || shown && !proto.Equal(e, c[1]) {
			t.Errorf("without permissions, %v became %v, shown: %v", c[0], e, shown)
		}
	}
	if redact(func(r access.Request) bool { return r.Namespace == "shop" }, web, &pb.TimelineEvent{Type: "policy", Kind: "route", Namespace: "edge"}) {
		t.Error("a route of another namespace is shown")
	}
}
