package engines

import (
	"context"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
)

const patience = testxds.Patience

type failer = testxds.TB

// Short names for the most common fixtures.
var (
	check           = testxds.Check
	envoyBinary     = testxds.EnvoyBinary
	envoyOptions    = testxds.EnvoyOptions
	freePort        = procs.FreePort
	handler         = testxds.Handler
	localAddress    = testxds.LocalAddress
	requireNoNacks  = testxds.RequireNoNacks
	rigApp          = testxds.MeshApp
	rigName         = testxds.WorkloadName
	runBackend      = testxds.RunBackend
	withSidecarPort = testxds.WithSidecarPort
)

func fromText[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	return testgrpc.FromText(t, m, text)
}

func TestMain(m *testing.M) {
	// The gRPC client of the TLS test watches its files even after it is closed.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("google.golang.org/grpc/credentials/tls/certprovider/pemfile.(*watcher).run"))
}

// registryOf adds the writes that only these tests need.
type registryOf struct{ *testxds.Registry }

func newRegistry(t failer) *registryOf { return &registryOf{testxds.NewRegistry(t)} }

// running is a server that listens on a port.
type running struct {
	*xds.Server
	cfg      xds.Config
	address  string
	stop     func()
	stopped  atomic.Bool
	counting *counting
	metrics  testxds.Metrics
}

// carriesRequests matches the tests that send requests through a real proxy.
var carriesRequests = regexp.MustCompile(`^Test(Envoy_|Builtin[/_]|Engines_|Sidecar_AdoptionFailsNoRequest)`)

func testConfig(t testing.TB, r *registryOf) xds.Config {
	cfg := xds.Config{
		Views: r, Region: "dc1", Node: "n1", Authorize: testxds.Everyone, Limits: xds.Limits{Linger: 1}, Log: testxds.ServerLog(),
	}
	if carriesRequests.MatchString(t.Name()) {
		cfg.Limits.Linger = time.Second // a request that has matched the previous route still needs its cluster
	}
	return cfg
}

// start runs a server until the test ends.
func start(t testing.TB, r *registryOf, edit ...func(*xds.Config)) *running {
	t.Helper()
	cfg := testConfig(t, r)
	for _, e := range edit {
		e(&cfg)
	}
	return startWith(t, cfg)
}

func startWith(t testing.TB, cfg xds.Config, options ...grpc.ServerOption) *running {
	t.Helper()
	g, metrics := grpc.NewServer(append(xds.ServerOptions(), options...)...), testxds.NewMetrics()
	cfg.Meter, cfg.Recent = metrics.Meter, awaitedPosition
	s := &running{Server: xds.New(cfg), cfg: cfg, counting: newCounting(t, cfg.Views, g), metrics: metrics}
	address, stop := testxds.Serve(t, s.Server, g)
	s.address, s.stop = address, func() { s.stopped.Store(true); stop() }
	return s
}

func (s *running) isClosed() bool { return s.stopped.Load() }

type awaitedKey struct{}

// awaitedPosition makes the server wait for writes only when awaitPublished asks. New streams do not wait.
func awaitedPosition(ctx context.Context) record.Positions {
	at, _ := ctx.Value(awaitedKey{}).(record.Positions)
	return at
}

// awaitPublished waits until a new stream would get all that has been written.
func (s *running) awaitPublished(t testing.TB) {
	t.Helper()
	ctx := context.WithValue(context.Background(), awaitedKey{}, s.cfg.Views.View().At())
	// Asking about a record, even an empty one, also waits for the variants of rollouts.
	wait.For(t, patience, "the writes are published", func() bool { return s.Applied(ctx, []*pb.TrafficStatus{{}}) == nil })
}
