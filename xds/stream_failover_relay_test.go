package xds

import (
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/internal/testutil/testxds"
	"supercluster/xds/resources"
)

func TestFailover_RelayedClientLeavesAServerThatCannotCommit(t *testing.T) {
	f := newFailoverRig(t)
	ads := discoveryv3.NewAggregatedDiscoveryServiceClient(testxds.Dial(t, f.address))
	open := func(relay string, want codes.Code) discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesClient {
		t.Helper()
		node := failoverHello("dc1", resources.MetadataRole, "grpc", resources.MetadataRelay, relay).GetNode()
		stream, err := ads.StreamAggregatedResources(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.Send(&discoveryv3.DiscoveryRequest{Node: node, TypeUrl: resources.Listener.URL(), ResourceNames: []string{"web"}})
		if _, err := stream.Recv(); status.Code(err) != want {
			t.Fatalf("relay %q: got %v, want %v", relay, err, want)
		}
		return stream
	}
	relayed := open(resources.RelayStarting, codes.OK)
	f.stalled.Store(true)
	open("", codes.OK)
	for range 2 {
		open(resources.RelayRunning, codes.Unavailable)
	}
	open(resources.RelayStarting, codes.Unavailable)
	open(resources.RelayStarting, codes.OK) // its last resort
	if _, err := relayed.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("the running stream ended with %v", err)
	}
}
