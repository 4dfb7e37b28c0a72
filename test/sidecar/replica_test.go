package sidecar

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/retry"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// followClusters acknowledges clusters until the stream ends. It is counted from its first response on.
func followClusters(ctx context.Context, conn *grpc.ClientConn, id string, count *atomic.Int32) {
	const clusters = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		return
	}
	metadata := &structpb.Struct{Fields: map[string]*structpb.Value{"sc.role": structpb.NewStringValue("edge"), "sc.listen": structpb.NewStringValue("127.0.0.1:8080")}}
	_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: clusters, Node: &corev3.Node{Id: id, UserAgentName: "envoy", Metadata: metadata}})
	response, err := stream.Recv()
	if err != nil {
		return
	}
	count.Add(1)
	defer count.Add(-1)
	for ; err == nil; response, err = stream.Recv() {
		_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: clusters, ResponseNonce: response.GetNonce()}) // Recv has the error
	}
}

func TestReplica_TakesItsShareOfStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: rebalancing begins after 10 s: run it without -short")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var proxies sync.WaitGroup
	defer proxies.Wait()
	defer cancel()
	binary := need.Server(t)
	nodes, err := startRegion(ctx, procs.GroupFor(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := nodes.AddReplica(ctx); err != nil {
		t.Fatal(err)
	}
	bootstrap, err := exec.CommandContext(ctx, binary, "proxy", "bootstrap", "edge", "--listen", "127.0.0.1:8080", "--server", nodes.GRPC[0]).CombinedOutput()
	if _, port, _ := strings.Cut(nodes.GRPC[1], ":"); err != nil || !strings.Contains(string(bootstrap), "port_value: "+port) {
		t.Fatalf("the bootstrap does not list the replica: %v\n%s", err, bootstrap)
	}
	conns, err := nodes.ConnectEach()
	if err != nil {
		t.Fatal(err)
	}
	defer conns[0].Close()
	defer conns[1].Close()
	var streams [2]atomic.Int32
	for n := range 8 {
		proxies.Go(func() {
			for node := 0; retry.Sleep(ctx, 50*time.Millisecond); node = 1 - node { // all begin at the voter
				followClusters(ctx, conns[node], fmt.Sprint("proxy-", n), &streams[node])
			}
		})
	}
	wait.For(t, 2*time.Minute, "four streams on each node", func() bool { return streams[0].Load() == 4 && streams[1].Load() == 4 })
}
