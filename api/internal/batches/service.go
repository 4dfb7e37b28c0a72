// Package batches serves BatchService, which carries many independent writes on one stream.
//
// The package authorizes nothing. It passes each write, with the credentials of the stream, to the code
// that serves single calls. A stream ends with OK only after every write that was started has its result.
//
// Most writes have a goroutine each. Those of a method that can be deferred stay together: one goroutine starts them in turn,
// they enter the log at once, and one goroutine finishes them. If one of them has to wait, the others get their own goroutines.
//
// A Service is safe for concurrent use.
package batches

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
	"supercluster/registry/access"
)

// maxWrites limits the unfinished writes of all streams, and the goroutines that are kept for them.
const maxWrites = 16 * batch.MaxWrites

// Service implements BatchService.
type Service struct {
	pb.UnimplementedBatchServiceServer
	// Call serves a write whose method batch.Allows. Only a write that is Deferrable may be unfinished when it returns.
	Call func(*Write)
	// Defers, which may be nil, reports whether Call usually returns before a write of a method is applied.
	// Flush is called after a series of such writes.
	Defers func(method string) bool
	Flush  func()
	// BeforeSend, which may be nil, is called before finished writes are reported.
	BeforeSend func()
	// Stopping is closed when the node starts to shut down.
	Stopping <-chan struct{}
	// SendTimeout is how long results may wait for a client that does not read.
	SendTimeout time.Duration

	writes, workers atomic.Int64
}

// Describe returns the service with its authorization row. Each write has the row of its own method.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.BatchService_ServiceDesc,
		Impl: s,
		Methods: []rpc.Method{
			rpc.Row("StreamWrites", access.VerbGet, access.KindSelf, core.ClassOpen, batch.MaxBytes, slog.LevelDebug),
		},
	}
}

// StreamWrites implements BatchService.
func (s *Service) StreamWrites(stream pb.BatchService_StreamWritesServer) error {
	omit := metadata.ValueFromIncomingContext(stream.Context(), batch.OmitHeader)
	if len(omit) > 1 || len(omit) == 1 && omit[0] != batch.OmitValue {
		return fault.Field(batch.OmitHeader, "must be %q", batch.OmitValue)
	}
	if err := stream.Send(&pb.StreamWritesResponse{}); err != nil {
		return err
	}
	return newSession(s, stream, len(omit) > 0).run()
}

// callContext returns what the context of a single call would have. It omits the other values of the
// stream, so that a write cannot be mistaken for the stream or set its headers.
func callContext(stream context.Context) context.Context {
	ctx := context.Background()
	if client, ok := peer.FromContext(stream); ok {
		ctx = peer.NewContext(ctx, client)
	}
	md, _ := metadata.FromIncomingContext(stream)
	// Each lookup of a header that is missing compares all keys, and no write reads these.
	for _, key := range [...]string{":authority", "content-type", "user-agent", "grpc-accept-encoding", batch.OmitHeader} {
		delete(md, key)
	}
	return metadata.NewIncomingContext(ctx, md)
}
