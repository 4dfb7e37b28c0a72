package limits

import (
	"context"
	"io"
	"testing"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"supercluster/limits/rule"
	"supercluster/test/testutil/bubble"
)

// briefStream is a connection of the tenant acme that ends at once.
type briefStream struct{ grpc.ServerStream }

func (briefStream) Context() context.Context {
	return metadata.NewIncomingContext(context.Background(), metadata.Pairs(rule.Metadata+"0", "acme;n;p;0;0;1;;#"))
}

func (briefStream) Send(*extprocv3.ProcessingResponse) error { return nil }

func (briefStream) Recv() (*extprocv3.ProcessingRequest, error) { return nil, io.EOF }

func TestConnections_AFullTenantLeavesRoom(t *testing.T) {
	for full, counted := range map[string]bool{"other": true, "acme": false} {
		bubble.Test(t, func(t *testing.T) {
			s := newRegion(t).node(0)
			s.streams.Add(full, maxStreams)
			if err := (connectionServer{s: s}).Process(briefStream{}); (err == nil) != counted || s.streams.Load() != maxStreams {
				t.Errorf("%s is full: %v, and %d streams remain", full, err, s.streams.Load())
			}
		})
	}
}

// denyingStream is a briefStream of a policy with `on_error: deny`.
type denyingStream struct {
	briefStream
	sent *extprocv3.ProcessingResponse
}

func (d *denyingStream) Context() context.Context {
	about, _ := metadata.FromIncomingContext(d.briefStream.Context())
	return metadata.NewIncomingContext(context.Background(), metadata.Join(about, metadata.Pairs(rule.DenyMetadata, "250ms")))
}

func (d *denyingStream) Send(r *extprocv3.ProcessingResponse) error {
	d.sent = r
	return nil
}

func TestConnections_AFullServerDenies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, stream := newRegion(t).node(0), &denyingStream{}
		s.streams.Add("acme", maxStreams)
		if err := (connectionServer{s: s}).Process(stream); err != nil || stream.sent.GetImmediateResponse().GetStatus().GetCode() != 503 {
			t.Errorf("got %v and %v, want status 503", stream.sent, err)
		}
	})
}
