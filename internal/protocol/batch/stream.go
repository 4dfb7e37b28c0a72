package batch

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// write is a call that waits for its result.
type write struct {
	pb.BatchedWrite
	deadline time.Time
	// sent is set once the write has left the queue.
	sent bool
	// done is closed when result or err is set.
	done   chan struct{}
	result *pb.BatchedResult
	err    error
}

// stream is one call of StreamWrites.
type stream struct {
	// open is set while the stream accepts writes. It changes only under mu.
	open    atomic.Bool
	callers sync.WaitGroup
	// wake tells the sending goroutine that there is work.
	wake           chan struct{}
	drained, ended chan struct{}

	mu       sync.Mutex
	draining bool
	lastID   uint64
	waiting  map[uint64]*write
	queue    []*write
	canceled []uint64
}

func newStream() *stream {
	return &stream{wake: make(chan struct{}, 1), drained: make(chan struct{}), ended: make(chan struct{}), waiting: map[uint64]*write{}}
}

// call returns errSeparately, or what a single call would return.
func (s *stream) call(ctx context.Context, method string, request []byte, reply proto.Message) error {
	w := &write{BatchedWrite: pb.BatchedWrite{Method: method, Request: request}, done: make(chan struct{})}
	w.deadline, _ = ctx.Deadline()
	if !s.enqueue(w) {
		return errSeparately
	}
	defer s.callers.Done()
	select {
	case <-w.done:
	case <-ctx.Done():
		if s.abandon(w) {
			return status.FromContextError(ctx.Err()).Err()
		}
	}
	if w.err != nil {
		return w.err
	}
	return decode(w.result, reply)
}

func decode(result *pb.BatchedResult, reply proto.Message) error {
	switch {
	case result.GetSendSeparately():
		return errSeparately
	case len(result.GetStatus()) > 0:
		if failure := new(statuspb.Status); proto.Unmarshal(result.GetStatus(), failure) == nil && failure.GetCode() != 0 {
			return status.ErrorProto(failure)
		}
	case proto.Unmarshal(result.GetResponse(), reply) == nil:
		return nil
	}
	return status.Error(codes.Internal, "cannot decode the result of a batched write")
}

func (s *stream) enqueue(w *write) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open.Load() || len(s.waiting) >= MaxWrites {
		return false
	}
	s.callers.Add(1)
	s.lastID++
	w.Id, s.waiting[s.lastID], s.queue = s.lastID, w, append(s.queue, w)
	s.signal()
	return true
}

// abandon withdraws a write. It returns false if the write has already finished.
func (s *stream) abandon(w *write) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting[w.Id] == nil {
		return false
	}
	delete(s.waiting, w.Id)
	if w.sent {
		s.canceled = append(s.canceled, w.Id)
		s.signal()
	} else {
		s.queue = slices.DeleteFunc(s.queue, func(other *write) bool { return other == w })
	}
	return true
}

func (s *stream) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// drain accepts no more writes, and closes the stream when the others have returned.
func (s *stream) drain() {
	s.mu.Lock()
	s.draining = true
	s.open.Store(false)
	s.mu.Unlock()
	s.callers.Wait()
	close(s.drained)
}

// run opens the stream and receives results until it ends. The reason why a stream does not open is
// dropped: the writes remain single calls, which report their own errors.
func (s *stream) run(ctx context.Context, conn grpc.ClientConnInterface) {
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(s.ended)
	call, err := pb.NewBatchServiceClient(conn).StreamWrites(ctx)
	if err != nil {
		return
	}
	sending.Go(func() { s.send(call) })
	for {
		response, err := call.Recv()
		if err != nil {
			s.fail(err)
			return
		}
		s.deliver(response.GetResults())
	}
}

func (s *stream) deliver(results []*pb.BatchedResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.Store(!s.draining)
	for _, result := range results {
		if w := s.waiting[result.GetId()]; w != nil {
			delete(s.waiting, w.Id)
			w.result = result
			close(w.done)
		}
	}
}

// fail ends the writes that have no result. The status of the stream says nothing about a write that
// was sent, so that write fails as it would with a broken connection.
func (s *stream) fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.Store(false)
	for _, w := range s.waiting {
		if w.err = errSeparately; w.sent && !errors.Is(cause, io.EOF) {
			w.err = status.Errorf(codes.Unavailable, "the stream of writes ended with the code %s", status.Code(cause))
		}
		close(w.done)
	}
	s.waiting, s.queue = nil, nil
}

func (s *stream) send(call pb.BatchService_StreamWritesClient) {
	for last := false; !last; {
		select {
		case <-s.wake:
			runtime.Gosched() // lets the goroutines that are ready to run add their writes
		case <-s.drained:
			last = true
		case <-s.ended:
			return
		}
		if batch := s.take(); len(batch.Writes)+len(batch.Cancel) > 0 && call.Send(batch) != nil {
			return // Recv reports the reason
		}
	}
	_ = call.CloseSend() // never fails
}

// take removes a batch from the queue. Requests fill about half of MaxBytes, which leaves room for the other fields.
func (s *stream) take() *pb.StreamWritesRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch := &pb.StreamWritesRequest{Writes: make([]*pb.BatchedWrite, 0, len(s.queue)), Cancel: s.canceled}
	now, size := time.Now(), 0
	for _, w := range s.queue {
		if size += len(w.Request); size > MaxBytes/2 {
			s.signal()
			break
		}
		if !w.deadline.IsZero() {
			w.TimeoutMicros = uint64(max(w.deadline.Sub(now).Microseconds(), 1))
		}
		w.sent, batch.Writes = true, append(batch.Writes, &w.BatchedWrite)
	}
	s.queue, s.canceled = slices.Delete(s.queue, 0, len(batch.Writes)), nil
	return batch
}
