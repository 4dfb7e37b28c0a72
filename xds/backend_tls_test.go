package xds

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// gRPC clients would send plain text to instances that speak TLS, so they get none of them.
func TestGRPC_BackendTLS(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "greeter", testxds.GRPCBackend(t))
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	for _, step := range []struct {
		tls  *pb.BackendTLS
		code codes.Code
	}{{nil, codes.OK}, {&pb.BackendTLS{}, codes.Unavailable}, {nil, codes.OK}} {
		r.Define(t, &pb.Service{Name: "greeter", Protocol: pb.Protocol_PROTOCOL_GRPC, Tls: step.tls})
		wait.For(t, patience, step.code.String(), func() bool {
			_, err := testxds.Call(c)
			return status.Code(err) == step.code
		})
	}
}

// gRPC clients cannot use the TLS of a backend, and must not send plaintext instead.
func TestGRPC_BackendConnection(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "greeter", testxds.GRPCBackend(t))
	c := testxds.GRPCClient(t, "greeter", start(t, r).address)
	for _, step := range []struct {
		connection string
		code       codes.Code
	}{{`protocol: "grpc"`, codes.OK}, {`tls {sni: "greeter"}`, codes.Unavailable}, {`protocol: "http"`, codes.OK}} {
		r.Resource(t, `route {name: "greeter" hosts: "greeter" backends {service: "greeter" connection {%s}}}`, step.connection)
		wait.For(t, patience, step.code.String(), func() bool {
			_, err := testxds.Call(c)
			return status.Code(err) == step.code
		})
	}
}
