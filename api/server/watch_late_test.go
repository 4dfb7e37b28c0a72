//go:build integration

package server

import (
	"net/http"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// The goroutine that sends the events of a watch can outlive its handler. net/http panics if it then
// writes to the response.
func TestWatch_HTTPSendAfterTheHandlerReturns(t *testing.T) {
	h, streams := newHarness(t), make(chan grpc.ServerStream, 1)
	h.streams[pb.WatchService_Watch_FullMethodName] = func(stream grpc.ServerStream) error {
		streams <- stream
		return nil
	}
	if a := h.do(t, http.MethodGet, "/api/v1/watch", ""); a.status != http.StatusOK {
		t.Fatalf("%d %s", a.status, a.text)
	}
	if err := (<-streams).SendMsg(&pb.WatchResponse{}); !fault.Is(err, fault.Canceled) {
		t.Errorf("a late send: %v", err)
	}
}
