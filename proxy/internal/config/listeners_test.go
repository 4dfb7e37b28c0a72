package config

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestAwaitsDestinations_EveryShare(t *testing.T) {
	l := &listener{wanted: &pb.BuiltinListener{Forwards: []*pb.BuiltinForward{
		{Cluster: "web"}, {Shares: []*pb.BuiltinShare{{Cluster: "db"}, {Cluster: "next"}}},
	}}}
	for warming, want := range map[string]bool{"web": true, "db": true, "next": true, "other": false} {
		s := &state{clusterUpdate: &clusterUpdate{warming: map[string]bool{warming: true}}}
		if got := s.awaitsDestinations(l); got != want {
			t.Errorf("while %s warms: got %v, want %v", warming, got, want)
		}
	}
}
