package registry

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// A version that knows only hosts, prefix, service and port finds no host in a route that says more.
func TestGuardRoute(t *testing.T) {
	plain := &pb.Route{Name: "r", Hosts: []string{"a", "b"}, Service: "web"}
	if GuardRoute(plain) != plain {
		t.Error("a route that every version knows is stored in another way")
	}
	more := proto.CloneOf(plain)
	more.Match = &pb.RouteMatch{Methods: []string{"GET"}}
	stored := GuardRoute(more)
	if len(stored.GetHosts()) != 0 || len(more.GetHosts()) != 2 {
		t.Fatalf("stored as %v, made of %v", stored, more)
	}
	value, err := proto.Marshal(stored)
	if err != nil {
		t.Fatal(err)
	}
	read := new(pb.Route)
	if err := proto.Unmarshal(value, read); err != nil {
		t.Fatal(err)
	}
	if openRoute(read); !proto.Equal(read, more) {
		t.Errorf("read as %v, want %v", read, more)
	}
	more.Listeners = []string{"internal"}
	stored = GuardRoute(more)
	if number, _, _ := protowire.ConsumeTag(stored.ProtoReflect().GetUnknown()); number == guardedHosts || len(stored.GetHosts()) > 0 {
		t.Errorf("a version that ignores listeners finds the hosts in %v", stored)
	}
	if openRoute(stored); !proto.Equal(stored, more) {
		t.Errorf("read as %v, want %v", stored, more)
	}
}
