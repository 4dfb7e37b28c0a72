// Package testgrpc runs and dials gRPC servers and parses their messages for tests. It has no state.
// Call its functions on the goroutine of the test.
package testgrpc

import (
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"supercluster/test/testutil/testio"
)

// Dial returns a connection without TLS, which is closed when the test ends.
func Dial(t testing.TB, address string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(address, append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// Serve runs a server on a free port of 127.0.0.1 until the test ends.
func Serve(t testing.TB, server *grpc.Server) *net.TCPAddr {
	t.Helper()
	l := testio.Listen(t)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() { server.Stop(); serving.Wait() })
	return l.Addr().(*net.TCPAddr)
}

func FromText[M proto.Message](t testing.TB, m M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}
