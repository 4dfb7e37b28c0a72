// Package batches serves BatchService, which carries many independent writes on one stream.
//
// The package authorizes nothing. It passes each write, with the credentials of the stream, to the code
// that serves single calls. A stream ends with OK only after every write that was started has its result.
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
	"supercluster/internal/protocol/batch"
	"supercluster/registry/access"
)

// maxWorkers limits the goroutines that run the writes of all streams.
const maxWorkers = 16 * batch.MaxWrites

// Service implements BatchService.
type Service struct {
	pb.UnimplementedBatchServiceServer
	// Call serves a method that batch.Allows. The request and the response are encoded.
	Call func(ctx context.Context, method string, request []byte) ([]byte, error)
	// Stopping is closed when the node starts to shut down.
	Stopping <-chan struct{}
	// SendTimeout is how long results may wait for a client that does not read.
	SendTimeout time.Duration

	workers atomic.Int64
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
	if err := stream.Send(&pb.StreamWritesResponse{}); err != nil {
		return err
	}
	return newSession(s, stream).run()
}

// callContext returns what the context of a single call would have. It omits the other values of the
// stream, so that a write cannot be mistaken for the stream or set its headers.
func callContext(stream context.Context) context.Context {
	ctx := context.Background()
	if client, ok := peer.FromContext(stream); ok {
		ctx = peer.NewContext(ctx, client)
	}
	md, _ := metadata.FromIncomingContext(stream)
	return metadata.NewIncomingContext(ctx, md)
}
