package xds

import (
	"path/filepath"
	"sync"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	xdsclient "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// oneOfEach serves one resource of each type and records the client's answers.
type oneOfEach struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	resources map[string]*anypb.Any // by type URL

	mu       sync.Mutex
	accepted map[string]bool
	rejected string
}

func (s *oneOfEach) StreamAggregatedResources(g discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	for {
		req, err := g.Recv()
		if err != nil {
			return nil // the client is done
		}
		s.mu.Lock()
		switch {
		case req.GetErrorDetail() != nil:
			s.rejected += req.GetErrorDetail().GetMessage() + "\n"
		case req.GetResponseNonce() != "":
			s.accepted[req.GetTypeUrl()] = true
		}
		s.mu.Unlock()
		if req.GetResponseNonce() != "" || len(req.GetResourceNames()) == 0 {
			continue
		}
		err = g.Send(&discoveryv3.DiscoveryResponse{
			VersionInfo: "1", Nonce: "1", TypeUrl: req.GetTypeUrl(), Resources: []*anypb.Any{s.resources[req.GetTypeUrl()]},
		})
		if err != nil {
			return err
		}
	}
}

func (s *oneOfEach) verdict() (accepted int, rejected string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.accepted), s.rejected
}

// TestGRPC_AcceptsTheGoldenFiles: a real gRPC client accepts every golden assignment and the resources that refer to
// it.
func TestGRPC_AcceptsTheGoldenFiles(t *testing.T) {
	for _, file := range append(testxds.GoldenFiles(t, "grpc-endpoints"), testxds.GoldenFiles(t, "no-endpoints")...) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			endpoints := testxds.ReadGolden(t, file, &endpointv3.ClusterLoadAssignment{})
			endpoints.ClusterName = "web"
			s := &oneOfEach{accepted: map[string]bool{}, resources: map[string]*anypb.Any{}}
			for typ, m := range map[resources.Type]proto.Message{
				lds: testxds.ReadGolden(t, "resources/testdata/grpc-listener.yaml", &listenerv3.Listener{}),
				rds: testxds.ReadGolden(t, "resources/testdata/grpc-routes.yaml", &routev3.RouteConfiguration{}),
				cds: testxds.ReadGolden(t, "resources/testdata/grpc-cluster.yaml", &clusterv3.Cluster{}),
				eds: endpoints,
			} {
				packed, err := anypb.New(m)
				if err != nil {
					t.Fatal(err)
				}
				s.resources[typ.URL()] = packed
			}
			s.ask(t)
		})
	}
}

// ask makes a client fetch all resources and waits for its answers.
func (s *oneOfEach) ask(t *testing.T) {
	t.Helper()
	g := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(g, s)
	address := testgrpc.Serve(t, g).String()
	bootstrap, err := resources.GRPCBootstrap(resources.GRPCBootstrapOptions{ID: "golden", Servers: []string{address}, Region: "dc1"})
	if err != nil {
		t.Fatal(err)
	}
	resolver, err := xdsclient.NewXDSResolverWithConfigForTesting(bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	conn := testgrpc.Dial(t, "xds:///web", grpc.WithResolvers(resolver))
	conn.Connect()
	wait.For(t, patience, "a verdict on every type", func() bool {
		accepted, rejected := s.verdict()
		return accepted == len(s.resources) || rejected != ""
	})
	if _, rejected := s.verdict(); rejected != "" {
		t.Errorf("the client rejects: %s", rejected)
	}
}
