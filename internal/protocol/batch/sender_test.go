package batch

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeConn has streams that block until the test reads a batch or provides a response. nil ends a stream with OK.
type fakeConn struct {
	old                   bool
	singles, opened, open atomic.Int64
	batches               chan *pb.StreamWritesRequest
	responses             chan *pb.StreamWritesResponse
}

func (c *fakeConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	c.singles.Add(1)
	return nil
}

func (c *fakeConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	c.opened.Add(1)
	c.open.Add(1)
	context.AfterFunc(ctx, func() { c.open.Add(-1) })
	return fakeStream{conn: c, ctx: ctx}, nil
}

type fakeStream struct {
	grpc.ClientStream
	conn *fakeConn
	ctx  context.Context
}

func (fakeStream) CloseSend() error { return nil }

func (s fakeStream) SendMsg(m any) error {
	select {
	case s.conn.batches <- m.(*pb.StreamWritesRequest):
		return nil
	case <-s.ctx.Done():
		return io.EOF
	}
}

func (s fakeStream) RecvMsg(m any) error {
	if s.conn.old {
		return status.Error(codes.Unimplemented, "unknown service")
	}
	select {
	case response := <-s.conn.responses:
		if response == nil {
			return io.EOF
		}
		proto.Merge(m.(proto.Message), response)
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

type fixture struct {
	fakeConn
	t       *testing.T
	sender  *Sender
	callers sync.WaitGroup
}

func withSender(t *testing.T, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		f.batches, f.responses, f.sender = make(chan *pb.StreamWritesRequest), make(chan *pb.StreamWritesResponse), NewSender(f)
		defer f.sender.Close()
		test(f)
		f.callers.Wait()
	})
}

// put starts n writes with a timeout of a minute.
func (f *fixture) put(n, size int, want codes.Code) {
	for range n {
		f.callers.Go(func() {
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
			defer cancel()
			request := &pb.PutConfigRequest{Config: &pb.Config{Value: make([]byte, size)}}
			if err := f.sender.Invoke(ctx, pb.ConfigService_PutConfig_FullMethodName, request, &pb.PutConfigResponse{}); status.Code(err) != want {
				f.t.Errorf("%v, want %s", err, want)
			}
		})
	}
	synctest.Wait()
}

// connect opens a stream, with one single call.
func (f *fixture) connect() {
	f.sender.writing.Add(1)
	f.put(1, 0, codes.OK)
	f.respond(nil)
	synctest.Wait()
}

func (f *fixture) respond(batch *pb.StreamWritesRequest) {
	response := &pb.StreamWritesResponse{}
	for _, w := range batch.GetWrites() {
		response.Results = append(response.Results, &pb.BatchedResult{Id: w.GetId()})
	}
	f.responses <- response
}

func (f *fixture) want(singles, opened, open int64) {
	f.t.Helper()
	synctest.Wait()
	if got, want := [3]int64{f.singles.Load(), f.opened.Load(), f.open.Load()}, [3]int64{singles, opened, open}; got != want {
		f.t.Errorf("single calls, streams opened and streams open: %v, want %v", got, want)
	}
}

func TestSender_LoneWriteOpensNoStream(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.put(1, 0, codes.OK)
		f.put(1, 0, codes.OK)
		f.want(2, 0, 0)
	})
}

func TestSender_SendsWaitingWritesTogetherWithoutATimer(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.connect()
		start := time.Now()
		f.put(1, 0, codes.OK)
		f.put(100, 20<<10, codes.OK)
		for _, want := range []int{1, 25, 25, 25, 25} {
			batch := <-f.batches
			if len(batch.GetWrites()) != want || proto.Size(batch) > MaxBytes || time.Since(start) > 0 {
				f.t.Errorf("%d writes in %d bytes after %s, want %d", len(batch.GetWrites()), proto.Size(batch), time.Since(start), want)
			}
			f.respond(batch)
		}
	})
}

func TestSender_HungServer(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.connect()
		f.put(MaxWrites, 0, codes.DeadlineExceeded)
		f.put(1, 0, codes.OK)
		f.want(2, 1, 1)
		<-time.After(time.Minute + lifetime)
		f.want(2, 1, 0)
	})
}

func TestSender_SlowWriteOutlivesItsStream(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.connect()
		f.put(1, 0, codes.OK)
		<-time.After(5 * lifetime)
		f.respond(<-f.batches)
		f.put(1, 0, codes.OK)
		f.want(2, 2, 2)
	})
}

func TestSender_RepeatsWritesThatWereNotStarted(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.connect()
		f.put(3, 0, codes.OK)
		f.responses <- nil
		f.want(4, 1, 1)
	})
}

func TestSender_AsksAnOlderServerAgainLater(t *testing.T) {
	withSender(t, func(f *fixture) {
		f.old = true
		f.sender.writing.Add(1)
		f.put(10, 0, codes.OK)
		f.put(10, 0, codes.OK)
		<-time.After(lifetime)
		f.want(20, 1, 0)
		f.put(1, 0, codes.OK)
		f.want(21, 2, 1)
	})
}
