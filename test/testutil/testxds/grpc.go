package testxds

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	xdsclient "google.golang.org/grpc/xds"

	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/resources"
)

// GRPCBackend starts a gRPC server and returns its port.
func GRPCBackend(t testing.TB) int {
	t.Helper()
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, health.NewServer())
	return testgrpc.Serve(t, g).Port
}

// GRPCClient dials `xds:///name` with the bootstrap of this product.
func GRPCClient(t testing.TB, name string, servers ...string) healthpb.HealthClient {
	t.Helper()
	return GRPCClientWith(t, name, resources.GRPCBootstrapOptions{ID: "my-client", Servers: servers, Region: "dc1"})
}

func GRPCClientWith(t testing.TB, name string, o resources.GRPCBootstrapOptions) healthpb.HealthClient {
	t.Helper()
	bootstrap, err := resources.GRPCBootstrap(o)
	if err != nil {
		t.Fatal(err)
	}
	resolver, err := xdsclient.NewXDSResolverWithConfigForTesting(bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	conn := testgrpc.Dial(t, "xds:///"+name, grpc.WithResolvers(resolver))
	return healthpb.NewHealthClient(conn)
}

// Call returns the port of the server that answered.
func Call(c healthpb.HealthClient) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	var p peer.Peer
	if _, err := c.Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&p)); err != nil {
		return 0, err
	}
	return p.Addr.(*net.TCPAddr).Port, nil
}
