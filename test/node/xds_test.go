package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/resources"
)

// devServer runs dev in this process. stop ends it as SIGTERM does and tells how long that took.
func devServer(t *testing.T) (address string, stop func() time.Duration) {
	t.Helper()
	need.Server(t)
	listeners, byName, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	out := &untilReady{ready: make(chan struct{})}
	var logs lockedBuffer
	code := make(chan int, 1)
	go func() {
		code <- testcli.Run(ctx, append([]string{"dev"}, listeners...), strings.NewReader(""), out, &logs)
	}()
	stopped := false
	stop = func() time.Duration {
		if stopped {
			return 0
		}
		stopped = true
		began := time.Now()
		cancel()
		if c := <-code; c != 0 {
			t.Errorf("exit code %d: %s", c, logs.String())
		}
		return time.Since(began)
	}
	select {
	case <-out.ready:
	case <-time.After(30 * time.Second):
		stop()
		t.Fatalf("dev is not ready: %s", logs.String())
	}
	t.Cleanup(func() { stop() })
	return byName["grpc"], stop
}

func TestXDS_StreamLimitFitsTheConnections(t *testing.T) {
	need.Server(t)
	listeners, _, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out, logs lockedBuffer
	code := testcli.Run(ctx, append([]string{"dev", "--xds-max-streams", "57345"}, listeners...), strings.NewReader(""), &out, &logs)
	if said := logs.String(); code == 0 || !strings.Contains(said, "xds.max-streams: 57345 is more than") || !strings.Contains(said, "35% of it") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

// firstClusters opens a stream as a sidecar of a namespace does and gives the clusters of the first response.
func firstClusters(ctx context.Context, t *testing.T, conn *grpc.ClientConn, namespace string) []string {
	t.Helper()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		t.Fatal(err)
	}
	metadata, err := structpb.NewStruct(map[string]any{
		resources.MetadataRole: "sidecar", resources.MetadataListen: "127.0.0.1:1", resources.MetadataNamespace: namespace,
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&discoveryv3.DeltaDiscoveryRequest{Node: &corev3.Node{Id: "test", Metadata: metadata}, TypeUrl: resources.Cluster.URL()}); err != nil {
		t.Fatal(err)
	}
	response, err := stream.Recv()
	if err != nil {
		t.Fatalf("the stream of namespace %s: %v", namespace, err)
	}
	var names []string
	for _, r := range response.GetResources() {
		names = append(names, r.GetName())
	}
	return names
}

// What was acknowledged before a stream opens is in its first response: new services, and a new namespace.
func TestXDS_ANewStreamKnowsEarlierWrites(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	address, stop := devServer(t)
	defer stop()
	conn := testgrpc.Dial(t, address)
	defer conn.Close()
	services, tenants := pb.NewRegistryServiceClient(conn), pb.NewTenantServiceClient(conn)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	missing := 0
	for n := range 100 {
		namespace := "default"
		if n%10 == 9 {
			namespace = fmt.Sprintf("space-%d", n)
			if _, err := tenants.CreateNamespace(ctx, &pb.CreateNamespaceRequest{Namespace: &pb.Namespace{Name: namespace}}); err != nil {
				t.Fatal(err)
			}
			firstClusters(ctx, t, conn, namespace)
		}
		service := fmt.Sprintf("s%d", n)
		if _, err := services.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &pb.Instance{
			Service: service, Namespace: namespace, Id: "1", Address: "127.0.0.1", Port: 1,
		}}); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(firstClusters(ctx, t, conn, namespace), func(name string) bool {
			return name == service || strings.HasPrefix(name, service+".")
		}) {
			missing++
		}
	}
	if missing > 0 {
		t.Errorf("%d of 100 new services are not in the first response of a stream that was opened after their registration", missing)
	}
}

// Clients of xDS keep their streams for ever. A server that stops does not wait for them.
func TestStop_StreamsDoNotHoldItUp(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	_, stop := devServer(t)
	alone := stop()
	address, stop := devServer(t)
	for range 3 {
		conn := testgrpc.Dial(t, address)
		defer conn.Close()
		firstClusters(t.Context(), t, conn, "default")
	}
	with := stop()
	t.Logf("stopped within %v alone, %v with clients", alone, with)
	if with > alone+2*time.Second {
		t.Errorf("the server took %v to stop with clients, %v without", with, alone)
	}
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
		t.Error("it still listens")
	}
}
