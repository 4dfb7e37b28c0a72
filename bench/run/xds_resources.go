package main

import (
	"context"
	"fmt"
	"os"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/procs"
)

// assignments are the endpoint resources that both servers must deliver, byte for byte.
type assignments struct {
	names        []string
	position     map[string]int
	encoded      [][]byte
	encodedNames []byte // as the field of a request
}

// fetchAssignments returns the resources that our server builds for some services. It uses a server of its own, so
// that the measured one still has to build them for its first client.
func fetchAssignments(ctx context.Context, opt options, clusters int) (*assignments, error) {
	a := &assignments{position: map[string]int{}, encoded: make([][]byte, clusters)}
	for n := range clusters {
		name := fmt.Sprintf("svc-%04d", n)
		a.names, a.position[name] = append(a.names, name), n
		a.encodedNames = protowire.AppendString(protowire.AppendTag(a.encodedNames, fieldRequestNames, protowire.BytesType), name)
	}
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	server, err := startOurXDS(ctx, group, opt, a)
	if err != nil {
		return nil, err
	}
	return a, a.fetch(ctx, server.address)
}

func (a *assignments) fetch(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	conns, err := procs.Dial(address, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conns[0]).StreamAggregatedResources(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if err := stream.Send(&discoveryv3.DiscoveryRequest{Node: benchNode(0), TypeUrl: endpointType, ResourceNames: a.names}); err != nil {
		return err
	}
	response, err := stream.Recv()
	if err != nil {
		return err
	}
	if len(response.Resources) != len(a.names) {
		return fmt.Errorf("got %d of %d endpoint resources", len(response.Resources), len(a.names))
	}
	for _, r := range response.Resources {
		var one endpointv3.ClusterLoadAssignment
		if err := r.UnmarshalTo(&one); err != nil {
			return err
		}
		if len(one.Endpoints) != 1 || len(one.Endpoints[0].LbEndpoints) != endpointsPerCluster {
			return fmt.Errorf("want one locality with %d endpoints, got %v", endpointsPerCluster, &one)
		}
		a.encoded[a.position[one.ClusterName]] = r.Value
	}
	return nil
}

// save writes the resources as a DiscoveryResponse, for the baseline.
func (a *assignments) save(path string) error {
	var all discoveryv3.DiscoveryResponse
	for _, value := range a.encoded {
		all.Resources = append(all.Resources, &anypb.Any{TypeUrl: endpointType, Value: value})
	}
	b, err := proto.Marshal(&all)
	if err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o600)
}
