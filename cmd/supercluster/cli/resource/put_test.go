package resource

import (
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// A kind may have a call of its own, or go as a resource.
func TestFill(t *testing.T) {
	route, options := &pb.Route{Name: "shop"}, &pb.WriteOptions{Message: "why"}
	for _, want := range []proto.Message{
		&pb.PutRouteRequest{Route: route, Options: options},
		&pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Route{Route: route}}, Options: options},
	} {
		got := want.ProtoReflect().New()
		fill(got, route.ProtoReflect())
		fill(got, options.ProtoReflect())
		if !proto.Equal(got.Interface(), want) {
			t.Errorf("the request is %v, want %v", got, want)
		}
	}
}
