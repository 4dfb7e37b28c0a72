package xds

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func asBackup(order uint32) func(*pb.Instance) {
	return func(in *pb.Instance) { in.Backup, in.BackupOrder = true, order }
}

func TestGRPC_Backups(t *testing.T) {
	r := newRegistry(t)
	primary, backup := testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	r.Define(t, &pb.Service{Name: "greeter", Protocol: pb.Protocol_PROTOCOL_GRPC})
	r.Register(t, "greeter", primary)
	r.Register(t, "greeter", backup, asBackup(0))
	r.Register(t, "greeter", 1, testxds.AtSocket("/run/greeter.sock"))
	r.Imported(t, "greeter", testxds.GRPCBackend(t))
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	for range 10 {
		if port, err := testxds.Call(c); port != primary {
			t.Fatalf("port %d, %v; want the primary", port, err)
		}
	}
	r.Deregister(t, "greeter", primary)
	wait.For(t, patience, "the backup", func() bool { port, _ := testxds.Call(c); return port == backup })
	testxds.RequireNoNacks(t, s)
}

func TestBackendWarnings(t *testing.T) {
	r := newRegistry(t)
	service := &pb.Service{Name: "db", ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V1}
	r.Define(t, service)
	r.Register(t, "db", 1, testxds.AtSocket("/run/db.sock"))
	r.Gateway(t,
		testgrpc.FromText(t, &pb.GatewayListener{}, `name: "packets" port: 53 protocol: LISTENER_PROTOCOL_UDP forward {service: "db"}`),
		testgrpc.FromText(t, &pb.GatewayListener{},
			`name: "local" address: "unix:/run/in.sock" protocol: LISTENER_PROTOCOL_TCP forward {service: "db"}`))
	check := testgrpc.FromText(t, &pb.Resilience{}, `proxy_check {type: CHECK_TYPE_GRPC port: "api"}`)
	r.Resilient(t, "db", check)
	access := testgrpc.FromText(t, &pb.Access{}, `name: "all" target {kind: TARGET_KIND_NAMESPACE} deny {paths: "/admin"}`)
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: access}})
	v := r.View()
	got := strings.Join(slices.Concat(ir.BackendWarnings(v, service), ir.BackendWarnings(v, check), ir.GapWarnings(v, access)), "\n")
	for _, want := range []string{
		"receives no PROXY header", `"local" of gateway "edge" closes all connections`, "receive version 2",
		`has no port "api"`, "only opens a connection", "ignores the `deny` rules",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no warning with %q in:\n%s", want, got)
		}
	}
}
