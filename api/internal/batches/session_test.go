package batches

import (
	"context"
	"io"
	"testing"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
	"supercluster/internal/testutil/bubble"
)

// unreadStream delivers one batch. Its client reads only the first response.
type unreadStream struct {
	pb.BatchService_StreamWritesServer
	ctx     context.Context
	request *pb.StreamWritesRequest
}

func (s *unreadStream) Context() context.Context { return s.ctx }

func (s *unreadStream) Recv() (request *pb.StreamWritesRequest, err error) {
	if request, s.request = s.request, nil; request == nil {
		return nil, io.EOF
	}
	return request, nil
}

func (s *unreadStream) Send(response *pb.StreamWritesResponse) error {
	if len(response.GetResults()) > 0 {
		<-s.ctx.Done()
	}
	return s.ctx.Err()
}

func TestClientThatDoesNotRead_ReleasesItsWorkers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		stream := &unreadStream{ctx: core.WithCall(ctx, &core.Call{Abort: func(error) { cancel() }}), request: &pb.StreamWritesRequest{}}
		for id := range uint64(batch.MaxWrites) {
			stream.request.Writes = append(stream.request.Writes, &pb.BatchedWrite{Id: id, Method: method})
		}
		service := &Service{SendTimeout: time.Second, Call: func(context.Context, string, []byte) ([]byte, error) {
			<-time.After(time.Minute) // does not count toward the timeout
			return nil, nil
		}}
		start := time.Now()
		err := service.StreamWrites(stream)
		if !fault.Is(err, fault.SlowConsumer) || time.Since(start) != time.Minute+time.Second || service.workers.Load() != 0 {
			t.Errorf("%v after %s, with %d workers", err, time.Since(start), service.workers.Load())
		}
	})
}
