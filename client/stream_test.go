package client_test

import (
	"errors"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// earlierWatch is a server of a release that ignores all_namespaces.
type earlierWatch struct {
	pb.UnimplementedWatchServiceServer
}

func (earlierWatch) Watch(_ *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
	return stream.Send(&pb.WatchResponse{Revision: 7})
}

func TestWatchOnce_RequiresConfirmationOfAllNamespaces(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	pb.RegisterWatchServiceServer(s, earlierWatch{})
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	defer serving.Wait()
	defer s.Stop()

	c, handled := connect(t, l.Addr().String()), errors.New("handled")
	handle := func(*pb.WatchResponse) error { return handled }
	if err := c.WatchOnce(t.Context(), &pb.WatchRequest{}, nil, handle); !errors.Is(err, handled) {
		t.Errorf("one namespace: %v", err)
	}
	if err := c.WatchOnce(t.Context(), &pb.WatchRequest{AllNamespaces: true}, nil, handle); !fault.Is(err, fault.Unsupported) {
		t.Errorf("all namespaces: %v", err)
	}
}
