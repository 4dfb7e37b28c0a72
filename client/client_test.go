package client_test

import (
	"context"
	"net"
	"sync"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

// The tests of cmd/supercluster/cli cover retries, TLS failures and watches through the commands.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// down is an address at which nothing listens.
const down = "127.0.0.1:1"

// fakeServer stores config entries in memory. The entry override/NAME is the override of NAME.
type fakeServer struct {
	pb.UnimplementedConfigServiceServer
	pb.UnimplementedTenantServiceServer
	entries sync.Map
}

func (*fakeServer) ListTenants(context.Context, *pb.ListTenantsRequest) (*pb.ListTenantsResponse, error) {
	return &pb.ListTenantsResponse{Header: &pb.ReadHeader{Revision: 41}}, nil
}

func (f *fakeServer) PutConfig(_ context.Context, r *pb.PutConfigRequest) (*pb.PutConfigResponse, error) {
	f.entries.Store(r.GetConfig().GetName(), r.GetConfig())
	return &pb.PutConfigResponse{Header: &pb.WriteHeader{Revision: 42}, Config: r.GetConfig()}, nil
}

func (f *fakeServer) GetConfig(_ context.Context, r *pb.GetConfigRequest) (*pb.GetConfigResponse, error) {
	entry, ok := f.entries.Load("override/" + r.GetName())
	if !ok || r.GetIgnoreOverrides() {
		entry, ok = f.entries.Load(r.GetName())
	}
	if !ok {
		return nil, status.ToGRPC(fault.New(fault.NotFound, "the entry does not exist"))
	}
	return &pb.GetConfigResponse{Config: entry.(*pb.Config)}, nil
}

func startServer() (address string, stop func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	s, f := grpc.NewServer(), &fakeServer{}
	pb.RegisterConfigServiceServer(s, f)
	pb.RegisterTenantServiceServer(s, f)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	return l.Addr().String(), func() { s.Stop(); serving.Wait() }
}

func connect(t *testing.T, servers ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Servers: servers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestNew_InvalidServers(t *testing.T) {
	for _, servers := range [][]string{nil, {""}, {down, "localhost"}} {
		if _, err := client.New(client.Config{Servers: servers}); !fault.Is(err, fault.Invalid) {
			t.Errorf("servers %q: error %v", servers, err)
		}
	}
}

func TestInvoke_ConcurrentCallsFailOver(t *testing.T) {
	address, stop := startServer()
	defer stop()
	c := connect(t, down, down, address)
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			_, err := pb.NewConfigServiceClient(c).GetConfig(t.Context(), &pb.GetConfigRequest{Name: "missing"})
			if grpcstatus.Code(err) != codes.NotFound || client.Temporary(err) {
				t.Errorf("error %v, want a permanent error with the code NotFound", err)
			}
		})
	}
	calls.Wait()
	if c.Server() != address {
		t.Errorf("the current server is %s, want %s", c.Server(), address)
	}
}

func TestInvoke_UnreachableIsTemporary(t *testing.T) {
	if err := connect(t, down).PrepareWrite(t.Context(), &pb.WriteOptions{}); !client.Temporary(err) {
		t.Errorf("error %v is not temporary", err)
	}
}

func TestPutConfig_ReturnsTheRevision(t *testing.T) {
	address, stop := startServer()
	defer stop()
	if revision, err := connect(t, address).PutJSON(t.Context(), "a", 1); err != nil || revision != 42 {
		t.Errorf("revision %d, error %v; want 42", revision, err)
	}
}

func TestPrepareWrite(t *testing.T) {
	address, stop := startServer()
	defer stop()
	c := connect(t, address)
	one, other, retried := &pb.WriteOptions{}, &pb.WriteOptions{}, &pb.WriteOptions{RequestId: "release-7", SeenRevision: 3}
	for _, options := range []*pb.WriteOptions{one, other, retried} {
		if err := c.PrepareWrite(t.Context(), options); err != nil {
			t.Fatal(err)
		}
	}
	if one.GetRequestId() == other.GetRequestId() || one.GetSeenRevision() != 41 {
		t.Errorf("two writes have the options %v and %v", one, other)
	}
	if retried.GetRequestId() != "release-7" || retried.GetSeenRevision() != 3 {
		t.Errorf("the options of a retry changed to %v", retried)
	}
}

func TestGetStoredConfig_IgnoresOverrides(t *testing.T) {
	address, stop := startServer()
	defer stop()
	c := connect(t, address)
	must(c.PutJSON(t.Context(), "a", 1))(t)
	must(c.PutJSON(t.Context(), "override/a", 2))(t)
	equal(t, string(must(c.GetConfig(t.Context(), "a"))(t).GetValue()), "2")
	equal(t, string(must(c.GetStoredConfig(t.Context(), "a"))(t).GetValue()), "1")
}
