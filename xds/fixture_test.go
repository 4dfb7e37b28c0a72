package xds

import (
	"os"
	"regexp"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/testxds"
)

const patience = testxds.Patience

type (
	failer     = testxds.TB
	registryOf = testxds.Registry
)

// Short names for the most common fixtures.
var (
	check           = testxds.Check
	localAddress    = testxds.LocalAddress
	newRegistry     = testxds.NewRegistry
	withSidecarPort = testxds.WithSidecarPort
)

func TestMain(m *testing.M) {
	if mode := os.Getenv(loadEnv); mode != "" {
		runLoad(mode)
		return
	}
	// The gRPC client of a TLS test watches its files even after it is closed.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("google.golang.org/grpc/credentials/tls/certprovider/pemfile.(*watcher).run"))
}

// running is a server that listens on a port.
type running struct {
	*Server
	address string
	stop    func()
}

// carriesRequests matches the tests that send requests through a real proxy.
var carriesRequests = regexp.MustCompile(`^Test(Envoy_|Builtin/|Sidecar_AdoptionFailsNoRequest)`)

func testConfig(t testing.TB, r *registryOf) Config {
	cfg := Config{Views: r, Region: "dc1", Node: "n1", Authorize: testxds.Everyone, Limits: Limits{Linger: 1}, Log: testxds.ServerLog()}
	if carriesRequests.MatchString(t.Name()) {
		cfg.Limits.Linger = time.Second // a request that has matched the previous route still needs its cluster
	}
	return cfg
}

// start runs a server until the test ends.
func start(t testing.TB, r *registryOf, edit ...func(*Config)) *running {
	t.Helper()
	cfg := testConfig(t, r)
	for _, e := range edit {
		e(&cfg)
	}
	return startWith(t, cfg)
}

func startWith(t testing.TB, cfg Config, options ...grpc.ServerOption) *running {
	t.Helper()
	s := &running{Server: New(cfg)}
	s.address, s.stop = testxds.Serve(t, s.Server, grpc.NewServer(append(ServerOptions(), options...)...))
	return s
}

type syncBuffer = testlog.Buffer
