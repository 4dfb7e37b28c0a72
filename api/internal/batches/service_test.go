package batches

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const method = pb.ConfigService_PutConfig_FullMethodName

// fixture connects a Sender to a Service whose writes return their token and their request. A single call
// returns "single". The request "slow" waits for release.
type fixture struct {
	*grpc.ClientConn
	t                 *testing.T
	service           *Service
	server            *grpc.Server
	sender            *batch.Sender
	stopping, release chan struct{}
	slow              atomic.Int64
	running           sync.WaitGroup
}

func always(string) bool { return true }

func setup(t *testing.T) *fixture {
	f := &fixture{t: t, server: grpc.NewServer(), stopping: make(chan struct{}), release: make(chan struct{})}
	f.service = &Service{Call: f.serve, Defers: always, Flush: func() {}, Stopping: f.stopping, SendTimeout: time.Hour}
	pb.RegisterBatchServiceServer(f.server, f.service)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.check(err)
	f.ClientConn, err = grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	f.check(err)
	f.sender = batch.NewSender(f)
	f.running.Go(func() { _ = f.server.Serve(listener) })
	f.running.Go(func() { _ = f.sender.Invoke(t.Context(), method, nil, nil) }) // no other write is alone
	t.Cleanup(func() {
		f.sender.Close()
		_ = f.Close()
		f.server.Stop()
		f.running.Wait()
		wait.For(t, time.Minute, "the workers to exit", func() bool { return f.service.workers.Load()+f.service.writes.Load() == 0 })
	})
	f.batched(t.Context(), "open")
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) Invoke(ctx context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if out, ok := reply.(*wrapperspb.StringValue); ok {
		out.Value = "single"
	} else {
		<-ctx.Done()
	}
	return nil
}

// serve runs half of the writes when they start, and defers the others.
func (f *fixture) serve(w *Write) {
	run := func() { w.Finish(f.call(w, w.Request)) }
	if w.Deferrable && w.Id%2 == 0 {
		w.Continue(run)
	} else {
		run()
	}
}

func (f *fixture) call(ctx *Write, request []byte) ([]byte, error) {
	in := &wrapperspb.StringValue{}
	if err := proto.Unmarshal(request, in); err != nil {
		return nil, err
	}
	switch in.Value {
	case "slow":
		f.slow.Add(1)
		defer f.slow.Add(-1)
		select {
		case <-f.release:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	case "deadline":
		deadline, _ := ctx.Deadline()
		in.Value = time.Until(deadline).Round(time.Hour).String()
	case "omit":
		in.Value = strconv.FormatBool(ctx.OmitConfig)
	case "conflict":
		return nil, fault.New(fault.Conflict, "changed").WithRevision(7).WithHint("read it")
	}
	return proto.Marshal(wrapperspb.String(strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), "") + in.Value))
}

// put returns the response or the kind of the error.
func (f *fixture) put(ctx context.Context, text string, opts ...grpc.CallOption) string {
	in, out := wrapperspb.String(text), &wrapperspb.StringValue{}
	err := f.sender.Invoke(ctx, method, in, out, opts...)
	if in.Reset(); err != nil { // the race detector reports a later use of the request
		return fault.KindOf(status.FromGRPCWrite(err)).String()
	}
	return out.Value
}

// batched repeats put until a stream carries it.
func (f *fixture) batched(ctx context.Context, text string, opts ...grpc.CallOption) (got string) {
	wait.For(f.t, time.Minute, "a batched write", func() bool { got = f.put(ctx, text, opts...); return got != "single" })
	return got
}

// hold returns once a slow write is running.
func (f *fixture) hold(ctx context.Context) <-chan string {
	result, before := make(chan string, 1), f.slow.Load()
	f.running.Go(func() { result <- f.batched(ctx, "slow") })
	f.awaitSlow(before + 1)
	return result
}

func (f *fixture) awaitSlow(n int64) {
	f.t.Helper()
	wait.For(f.t, time.Minute, "the number of slow writes", func() bool { return f.slow.Load() == n })
}

func (f *fixture) want(got, want string) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("got %.80q, want %.80q", got, want)
	}
}

func TestWrites_KeepTheirTokensAndResults(t *testing.T) {
	f := setup(t)
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			token, text := "token"+strconv.Itoa(i%3), strconv.Itoa(i)
			ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", token)
			f.want(f.batched(ctx, "conflict"), "conflict")
			short, cancel := context.WithTimeout(ctx, time.Duration(i)*20*time.Microsecond)
			defer cancel()
			f.put(short, "may time out at any point")
			f.want(f.batched(ctx, text), token+text)
		})
	}
	callers.Wait()
}

func TestWrites_KeepTheirDeadlinesAndCancellation(t *testing.T) {
	f := setup(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
	canceled, kept := f.hold(ctx), f.hold(t.Context())
	f.want(f.batched(ctx, "deadline"), "3h0m0s")
	cancel()
	f.want(<-canceled, "outcome-unknown")
	f.awaitSlow(1)
	close(f.release)
	f.want(<-kept, "slow")
}

func TestWrites_OmitTheEntryOnlyIfAsked(t *testing.T) {
	f := setup(t)
	f.want(f.batched(t.Context(), "omit", batch.OmitConfig{}), "true")
	f.want(f.batched(t.Context(), "omit"), "false")
}

func TestWrites_ThatNeedASingleCall(t *testing.T) {
	f, ctx := setup(t), t.Context()
	f.want(f.put(ctx, strings.Repeat("x", batch.MaxWriteBytes)), "single")
	f.want(f.put(ctx, "not UTF-8: \xff"), "single")
	f.want(f.put(ctx, "option", grpc.Header(&metadata.MD{})), "single")
	f.want(f.put(metadata.AppendToOutgoingContext(ctx, "x-request-id", "mine"), "header"), "single")
}

func TestStopping_FinishesStartedWrites(t *testing.T) {
	f := setup(t)
	started := f.hold(t.Context())
	close(f.stopping)
	// Later writes do not wait for the slow one.
	wait.For(t, time.Minute, "a single call", func() bool { return f.put(t.Context(), "later") == "single" })
	close(f.release)
	f.want(<-started, "slow")
	f.server.GracefulStop()
}

func TestBrokenConnection_LeavesTheOutcomeUnknown(t *testing.T) {
	f := setup(t)
	started := f.hold(t.Context())
	f.server.Stop()
	f.want(<-started, "outcome-unknown")
	f.want(f.put(t.Context(), "later"), "single")
}

func TestLimits_RejectOnlyTheExcess(t *testing.T) {
	f := setup(t)
	stream, err := pb.NewBatchServiceClient(f).StreamWrites(t.Context())
	f.check(err)
	slow, err := proto.Marshal(wrapperspb.String("slow"))
	f.check(err)
	_, err = stream.Recv()
	f.check(err)
	rejected := func(id uint64, text string, separately bool) {
		t.Helper()
		f.check(stream.Send(&pb.StreamWritesRequest{Writes: []*pb.BatchedWrite{{Id: id, Method: method}}}))
		response, err := stream.Recv()
		f.check(err)
		if r := response.GetResults()[0]; r.GetId() != id || !strings.Contains(string(r.GetStatus()), text) || r.GetSendSeparately() != separately {
			t.Errorf("%v, want %q", r, text)
		}
	}
	f.service.writes.Add(maxWrites)
	rejected(1, "this node has reached its limit", true)
	f.service.writes.Add(-maxWrites)
	full := &pb.StreamWritesRequest{}
	for id := range uint64(batch.MaxWrites) {
		full.Writes = append(full.Writes, &pb.BatchedWrite{Id: id, Method: method, Request: slow})
	}
	f.check(stream.Send(full))
	rejected(5000, "1024 unfinished writes", true)
	rejected(5, "has the ID 5", false)
	f.check(stream.CloseSend())
	close(f.release)
	succeeded := 0
	for err == nil {
		var response *pb.StreamWritesResponse
		response, err = stream.Recv()
		for _, r := range response.GetResults() {
			if len(r.GetStatus()) == 0 {
				succeeded++
			}
		}
	}
	if succeeded != batch.MaxWrites || !errors.Is(err, io.EOF) {
		t.Errorf("%d writes succeeded, then %v", succeeded, err)
	}
}
