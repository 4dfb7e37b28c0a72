package node

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/limits/rule"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/resources"
)

// streamTest is a dev server with the tenant shop and its namespaces prod and test.
type streamTest struct {
	*testing.T
	address string
	conn    *grpc.ClientConn
}

func (s streamTest) cli(input string, args ...string) {
	s.Helper()
	var out lockedBuffer
	if testcli.Run(s.Context(), append(args, "--server", s.address), strings.NewReader(input), &out, &out) != 0 {
		s.Fatalf("%v: %s", args, out.String())
	}
}

// token creates a token and returns a context that sends it.
func (s streamTest) token(name string) context.Context {
	created, err := pb.NewRBACServiceClient(s.conn).CreateToken(s.Context(), &pb.CreateTokenRequest{Tenant: "shop", Name: name})
	if err != nil {
		s.Fatal(err)
	}
	return metadata.AppendToOutgoingContext(within(s.T, time.Minute), "authorization", "Bearer "+created.GetSecret())
}

func (s streamTest) bind(token, namespaces string) {
	s.cli("{kind: binding, tenant: shop, name: "+token+", roles: [proxy, reader, authenticator], namespaces: ["+namespaces+"], subjects: [{token: "+token+"}]}", "apply", "-f", "-")
}

func (s streamTest) open(ctx context.Context, method string, first proto.Message) grpc.ClientStream {
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
	if err == nil {
		err = stream.SendMsg(first)
	}
	if err == nil && strings.HasPrefix(method, "/supercluster.") {
		err = stream.CloseSend()
	}
	if err != nil {
		s.Fatalf("%s: %v", method, err)
	}
	return stream
}

func sidecarNode(tenant, namespace string) *corev3.Node {
	fields, _ := structpb.NewStruct(map[string]any{ // strings are always valid
		resources.MetadataRole: "sidecar", resources.MetadataListen: "127.0.0.1:1", resources.MetadataTenant: tenant, resources.MetadataNamespace: namespace,
	})
	return &corev3.Node{Id: "edge", Metadata: fields}
}

// openAll opens a stream of each kind that belongs to a namespace, and waits until it is accepted.
func (s streamTest) openAll(ctx context.Context) map[string]grpc.ClientStream {
	all, node := map[string]grpc.ClientStream{}, sidecarNode("", "prod")
	for method, first := range map[string]proto.Message{
		pb.WatchService_Watch_FullMethodName:             &pb.WatchRequest{Tenant: "shop", Namespace: "prod"},
		pb.ResourceService_WatchResources_FullMethodName: &pb.WatchResourcesRequest{Tenant: "shop", Namespace: "prod", Kind: "route"},

		discoveryv3.AggregatedDiscoveryService_StreamAggregatedResources_FullMethodName: &discoveryv3.DiscoveryRequest{Node: node, TypeUrl: resources.Cluster.URL()},
		discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName:  &discoveryv3.DeltaDiscoveryRequest{Node: node, TypeUrl: resources.Cluster.URL()},
	} {
		all[method] = s.open(ctx, method, first)
		if header, _ := all[method].Header(); header == nil {
			s.Fatalf("%s: %v", method, streamEnd(all[method]))
		}
	}
	// These streams have no response.
	const load = lrsv3.LoadReportingService_StreamLoadStats_FullMethodName
	all[load] = s.open(ctx, load, &lrsv3.LoadStatsRequest{Node: node})
	const metrics = metricsv3.MetricsService_StreamMetrics_FullMethodName
	all[metrics] = s.open(ctx, metrics, &metricsv3.StreamMetricsMessage{Identifier: &metricsv3.StreamMetricsMessage_Identifier{Node: node}})
	return all
}

func streamEnd(stream grpc.ClientStream) (err error) {
	for err == nil {
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	return status.FromGRPC(err)
}

func (s streamTest) wantEnded(all map[string]grpc.ClientStream, kind fault.Kind, text string) {
	s.Helper()
	for method, stream := range all {
		if err := streamEnd(stream); !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
			s.Errorf("%s ended with %v, want %s: %s", method, err, kind, text)
		}
	}
}

func (s streamTest) wantConsumers(stream grpc.ClientStream, want ...string) {
	s.Helper()
	m, got := &pb.FollowConsumersResponse{}, []string{}
	err := stream.RecvMsg(m)
	for _, c := range m.GetConsumers() {
		got = append(got, c.GetNamespace())
	}
	if !m.GetReplace() || !slices.Equal(got, want) {
		s.Fatalf("consumers: %v, %v; want a whole list from %v", m, err, want)
	}
}

func (s streamTest) countConnection(ctx context.Context, tenant string) (grpc.ClientStream, error) {
	limit := rule.Rule{Tenant: tenant, Namespace: "default", Policy: "all", Burst: 10}
	ctx = metadata.AppendToOutgoingContext(ctx, rule.Metadata+"0", limit.String()+rule.KeySeparator)
	stream, err := extprocv3.NewExternalProcessorClient(s.conn).Process(ctx)
	if err == nil {
		_, err = stream.Recv()
	}
	return stream, status.FromGRPC(err)
}

func TestStreams_EndWhenAccessEnds(t *testing.T) {
	address, _ := devServer(t)
	s := streamTest{t, address, testgrpc.Dial(t, address)}
	s.cli("", "tenant", "create", "shop")
	for _, namespace := range []string{"prod", "test"} {
		s.cli("", "namespace", "create", namespace, "-t", "shop")
		s.cli("", "consumer", "key", "add", "alice", "-t", "shop", "-n", namespace)
	}
	s.cli("", "consumer", "key", "add", "bob")
	ctx := s.token("edge")
	s.bind("edge", "prod, test")
	consumers := s.open(ctx, pb.ConsumerService_FollowConsumers_FullMethodName, &pb.FollowConsumersRequest{})
	s.wantConsumers(consumers, "prod", "test")
	connection, err := s.countConnection(ctx, "shop")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.countConnection(ctx, "default"); !fault.Is(err, fault.Denied) {
		t.Errorf("a limit of another tenant: %v", err)
	}

	all := s.openAll(ctx)
	s.bind("edge", "test")
	s.wantEnded(all, fault.Denied, "missing permission")
	s.wantConsumers(consumers, "test")

	const delta = discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName
	foreign := s.open(ctx, delta, &discoveryv3.DeltaDiscoveryRequest{Node: sidecarNode("default", "default"), TypeUrl: resources.Cluster.URL()})
	s.wantEnded(map[string]grpc.ClientStream{delta: foreign}, fault.Denied, "missing permission")

	s.bind("edge", "prod")
	all = s.openAll(ctx)
	all["consumers"], all["connection"] = consumers, connection
	if _, err := pb.NewRBACServiceClient(s.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Tenant: "shop", Name: "edge"}); err != nil {
		t.Fatal(err)
	}
	s.wantEnded(all, fault.Unauthenticated, "revoked")
}
