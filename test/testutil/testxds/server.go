package testxds

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.opentelemetry.io/otel/metric"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Patience is how long a test waits for a condition. Envoy reports its statistics only every 5 s.
const Patience = 30 * time.Second

// Everyone is a principal with all rights.
func Everyone(context.Context) access.Principal {
	return access.Principal{Name: "test", Role: access.RoleDev}
}

// Server is the part of xds.Server that this package uses.
type Server interface {
	Register(grpc.ServiceRegistrar)
	Run(context.Context) error
	Published() <-chan struct{}
	Proxies() []*pb.Proxy
}

// Serve runs s on g until the test ends or stop is called. It returns when s has published its first view.
func Serve(t testing.TB, s Server, g *grpc.Server) (address string, stop func()) {
	t.Helper()
	l := testio.Listen(t)
	s.Register(g)
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() {
		if err := s.Run(ctx); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	parts.Go(func() {
		// A short test can end before this goroutine runs.
		if err := g.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Errorf("serve: %v", err)
		}
	})
	stop = sync.OnceFunc(func() { cancel(); g.Stop(); parts.Wait() })
	t.Cleanup(stop)
	wait.For(t, Patience, "the first view", func() bool {
		select {
		case <-s.Published():
			return true
		default:
			return false
		}
	})
	return l.Addr().String(), stop
}

// ServerLog returns a logger if XDS_TEST_LOG is set, and otherwise nil.
func ServerLog() *slog.Logger {
	if os.Getenv("XDS_TEST_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

func Node(role ir.Role) *corev3.Node {
	fields := map[string]*structpb.Value{
		resources.MetadataRole:   structpb.NewStringValue(string(role)),
		resources.MetadataListen: structpb.NewStringValue("127.0.0.1:10000"),
	}
	return &corev3.Node{Id: "test", Metadata: &structpb.Struct{Fields: fields}}
}

func ForGateway(m *pb.Transform, name string) *pb.Resource {
	m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: name}
	return &pb.Resource{Value: &pb.Resource_Transform{Transform: m}}
}

func RequireNoNacks(t *testing.T, s Server) {
	t.Helper()
	for _, p := range s.Proxies() {
		for _, pt := range p.GetTypes() {
			if pt.GetNacks() != 0 {
				t.Errorf("%s: %s", pt.GetType(), pt.GetNack())
			}
		}
	}
}

// Warns returns the condition that a proxy has a warning that contains a text.
func Warns(s Server, text string) func() bool {
	return func() bool {
		for _, p := range s.Proxies() {
			if strings.Contains(strings.Join(p.GetWarnings(), "\n"), text) {
				return true
			}
		}
		return false
	}
}

type DeltaStream = discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesClient

func OpenDelta(t testing.TB, conn grpc.ClientConnInterface) DeltaStream {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

func Hello(edit func(fields map[string]*structpb.Value)) *discoveryv3.DeltaDiscoveryRequest {
	n := Node(ir.RoleEdge)
	if edit != nil {
		edit(n.GetMetadata().GetFields())
	}
	return &discoveryv3.DeltaDiscoveryRequest{Node: n, TypeUrl: resources.Cluster.URL()}
}

// ProxyToken is a token of the default tenant with the role proxy in some namespaces.
func ProxyToken(namespaces ...string) access.Principal {
	return access.Principal{
		Name: "default/token:edge", Identity: &pb.Identity{Tenant: "default"},
		Rights: access.NewRights([]access.Source{{Tenant: "default", Namespaces: namespaces, Rules: access.BuiltInRules("proxy")}}),
	}
}

// Metrics collects what a server reports to Meter.
type Metrics struct {
	Meter  metric.Meter
	reader *sdkmetric.ManualReader
}

// NewMetrics returns an empty collection.
func NewMetrics() Metrics {
	reader := sdkmetric.NewManualReader()
	return Metrics{sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader)).Meter("xds"), reader}
}

// Count returns the value of a counter. It panics if there is none with that name.
func (m Metrics) Count(name string) int64 {
	var all metricdata.ResourceMetrics
	Check(m.reader.Collect(context.Background(), &all))
	for _, counter := range all.ScopeMetrics[0].Metrics {
		if counter.Name == name {
			return counter.Data.(metricdata.Sum[int64]).DataPoints[0].Value
		}
	}
	panic("no counter " + name)
}
