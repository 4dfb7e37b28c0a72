package xds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/registry/workload"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

type sotwStream = discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesClient

func TestFailover_RelayedClientLeavesAServerThatCannotCommit(t *testing.T) {
	f := newFailoverRig(t)
	ads := discoveryv3.NewAggregatedDiscoveryServiceClient(testgrpc.Dial(t, f.address))
	open := func(relay string, want codes.Code) sotwStream {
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

// openRelayed opens the stream of a running client.
func (f *failoverRig) openRelayed(node *corev3.Node, r *discoveryv3.DiscoveryRequest) (sotwStream, *discoveryv3.DiscoveryResponse, error) {
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(testgrpc.Dial(f.t, f.address)).StreamAggregatedResources(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	r.Node, r.VersionInfo = node, "earlier"
	_ = stream.Send(r) // Recv has the reason
	first, err := stream.Recv()
	return stream, first, err
}

func relayedNode(region string, metadata ...string) *corev3.Node {
	metadata = append(metadata, resources.MetadataRole, "grpc", resources.MetadataRelay, resources.RelayRunning)
	return failoverHello(region, metadata...).GetNode()
}

func subscribing(t resources.Type, name string) *discoveryv3.DiscoveryRequest {
	return &discoveryv3.DiscoveryRequest{TypeUrl: t.URL(), ResourceNames: []string{name}}
}

func TestFailover_RelayedClientLeavesTheOnlyStalledServerOfItsRegion(t *testing.T) {
	f := newFailoverRig(t, func(c *Config) { c.Nodes, c.Limits.Rebalance = readyNode{}, 10*time.Millisecond })
	node := relayedNode("dc1", resources.MetadataFailover, "false")
	stream, _, err := f.openRelayed(node, subscribing(lds, "web"))
	if err != nil {
		t.Fatal(err)
	}
	f.stalled.Store(true)
	_, ended := stream.Recv()
	for range 2 {
		_, _, err := f.openRelayed(node, subscribing(lds, "web"))
		if status.Code(err) != codes.Unavailable || status.Code(ended) != codes.Unavailable {
			t.Errorf("the running stream ended with %v, and a new one with %v", ended, err)
		}
	}
}

func TestFailover_RelayedRoutesAreProvisionalUntilATakeover(t *testing.T) {
	f := newFailoverRig(t)
	stream, first, err := f.openRelayed(relayedNode("dc2"), subscribing(rds, "web"))
	if err != nil || !first.GetCanary() {
		t.Fatalf("got %v and %v", first, err)
	}
	ack := subscribing(rds, "web")
	ack.ResponseNonce = first.GetNonce()
	_ = stream.Send(ack) // Recv has the reason
	f.takenOver.Store(true)
	if again, err := stream.Recv(); err != nil || again.GetCanary() || len(again.GetResources()) != 1 {
		t.Errorf("after the takeover: %v and %v", again, err)
	}
}

func TestFailover_CutLinkRollsNoRelayedClientBack(t *testing.T) {
	f := newFailoverRig(t)
	_, current, err := f.openRelayed(relayedNode("dc2"), subscribing(eds, "web"))
	if err != nil {
		t.Fatal(err)
	}
	f.missed.Store(int64(missedEndpointsAfter))
	for version, want := range map[string]codes.Code{resources.VersionOf(current.GetResources()[0]): codes.OK, "newer": codes.Unavailable} {
		node := relayedNode("dc2")
		node.Id = version
		node.Metadata.Fields[resources.MetadataEndpoints], _ = structpb.NewValue(map[string]any{"web": version})
		if _, _, err := f.openRelayed(node, subscribing(eds, "web")); status.Code(err) != want {
			t.Errorf("with the version %s: got %v, want %v", version, err, want)
		}
	}
}

func TestFailover_RelayedProcessInTheMeshSwitches(t *testing.T) {
	ca, theirs := testxds.NewCA(t, "one.example", "dc1"), testxds.NewCA(t, "two.example", "dc2").Domain
	f := newFailoverRig(t, func(c *Config) { c.Authority = ca })
	open := func(relay string) error {
		node := relayedNode("dc2", resources.MetadataService, "web")
		node.Metadata.Fields[resources.MetadataRelay] = structpb.NewStringValue(relay)
		_, _, err := f.openRelayed(node, subscribing(rds, resources.GRPCServerName("default", "web")))
		return err
	}
	if err := open(resources.RelayRunning); !strings.Contains(fmt.Sprint(err), "is not trusted here") {
		t.Errorf("without the CA of its region: %v", err)
	}
	theirs.Local, theirs.RegionID = false, dc2ID
	ca.SetTrust(&workload.Trust{Authority: "1", Domains: []workload.Domain{ca.Domain, theirs}})
	if relayed, direct := open(resources.RelayRunning), open(""); relayed != nil || status.Code(direct) != codes.Unavailable {
		t.Errorf("got %v through a relay, and %v without one", relayed, direct)
	}
}
