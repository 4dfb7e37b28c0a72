//go:build full

package xds

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/registry/access"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

func TestFailover_EnvoySkipsServersThatHangOrRejectItsCredential(t *testing.T) {
	serve := func(authorize func(context.Context) access.Principal) (*Server, []string) {
		cfg, g := testConfig(t, newRegistry(t)), grpc.NewServer(ServerOptions()...)
		cfg.Authorize = authorize
		grpc_health_v1.RegisterHealthServer(g, health.NewServer())
		s := New(cfg)
		address, _ := testxds.Serve(t, s, g)
		return s, []string{address}
	}
	hung, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	check(err)
	defer func() { check(hung.Close()) }()
	rejecting, second := serve(func(context.Context) access.Principal { return access.Principal{} })
	accepting, third := serve(testxds.Everyone)

	o := testxds.EnvoyOptions(t, hung.Addr().String())
	o.Region, o.OtherRegions = "dc1", []resources.RegionServers{{Servers: second}, {Servers: third}}
	bootstrap, err := resources.EnvoyBootstrap(o)
	check(err)
	procs.RunEnvoy(t, testxds.EnvoyBinary(t), bootstrap)
	wait.For(t, patience, "a stream to the last region", func() bool { return accepting.ProxyCount() == 1 })
	if rejecting.stats.refused.Load() == 0 {
		t.Error("Envoy has not tried the regions in order")
	}
}
