package sidecar

import (
	"fmt"
	"slices"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

func TestState_FollowsEnvoy(t *testing.T) {
	cfg := &Config{Node: &corev3.Node{Id: "a"}, Decoder: NewDecoder(), Counters: &Counters{}}
	s := newState(cfg)
	var got []string
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	send := func(message []byte) {
		var r discoveryv3.DeltaDiscoveryRequest
		check(proto.Unmarshal(message, &r))
		got = append(got, fmt.Sprintf("%d %s+%v-%v%v", slices.Index(typeURLs[:], r.GetTypeUrl()), r.GetResponseNonce(),
			r.GetResourceNamesSubscribe(), r.GetResourceNamesUnsubscribe(), r.GetInitialResourceVersions()))
	}
	expect := func(err error, want ...string) {
		t.Helper()
		if check(err); !slices.Equal(got, want) {
			t.Fatalf("requests %q, want %q", got, want)
		}
		got = nil
	}
	respond := func(typ Type, version string, m proto.Message, removed ...string) error {
		r := &discoveryv3.DeltaDiscoveryResponse{TypeUrl: typeURLs[typ], Nonce: version, RemovedResources: removed}
		if m != nil {
			packed, err := anypb.New(m)
			check(err)
			r.Resources = []*discoveryv3.Resource{{Name: "db", Version: version, Resource: packed}}
		}
		message, err := proto.Marshal(r)
		check(err)
		return s.receive(message, send)
	}
	cluster := &clusterv3.Cluster{Name: "db", ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS}}
	assignment := &endpointv3.ClusterLoadAssignment{ClusterName: "db"}

	expect(s.open(send), "0 +[]-[]map[]")
	expect(respond(Clusters, "c1", cluster), "0 c1+[]-[]map[]", "2 +[db]-[]map[]")
	expect(respond(Endpoints, "e1", assignment), "2 e1+[]-[]map[]", "3 +[]-[]map[]")
	expect(respond(Listeners, "l1", nil), "3 l1+[]-[]map[]")
	cluster.AltStatName = "changed"
	expect(respond(Clusters, "c2", cluster)) // it is warming
	expect(respond(Endpoints, "e1", assignment), "0 c2+[]-[]map[]", "2 e1+[]-[]map[]")
	expect(s.open(send), "0 +[]-[]map[db:c2]", "2 +[db]-[]map[db:e1]", "3 +[]-[]map[]")
	expect(respond(Clusters, "c3", nil, "db"), "0 c3+[]-[]map[]", "2 +[]-[db]map[]")
	if loaded, repeated := cfg.Counters.Loaded.Load(), cfg.Counters.Repeated.Load(); loaded != 1 || repeated != 1 {
		t.Errorf("loaded %d times with %d repeated resources, want 1 and 1", loaded, repeated)
	}
}
