package runner

import (
	"context"
	"os"
	"testing"

	"go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/interfaces"
)

// BinaryVariable is the environment variable with the path of the supercluster binary.
const BinaryVariable = "SUPERCLUSTER_BINARY"

// Runner starts a region for each cluster that a test asks for.
type Runner struct{}

// TestMain runs the tests.
func (Runner) TestMain(m *testing.M) { os.Exit(m.Run()) }

// BeforeTest does nothing.
func (Runner) BeforeTest(testing.TB) {}

// NewCluster starts a region, and waits until each node serves. Any kind of TLS selects TLS on all listeners.
// The token type, the snapshot count and the reconfiguration check have no equivalent.
func (Runner) NewCluster(ctx context.Context, t testing.TB, options ...config.ClusterOption) interfaces.Cluster {
	cfg := config.NewClusterConfig(options...)
	if cfg.ClusterContext == unixSocket {
		t.Fatal("SuperCluster does not listen on Unix sockets")
	}
	r, err := startRegion(ctx, t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

const unixSocket = "unix"

// WithUnixSocket asks for a cluster that listens on Unix sockets.
func WithUnixSocket(cfg *config.ClusterConfig) { cfg.ClusterContext = unixSocket }
