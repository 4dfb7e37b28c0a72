package batches

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"time"

	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
)

const (
	// maxTimeoutMicros keeps a timeout from overflowing.
	maxTimeoutMicros = uint64(24 * time.Hour / time.Microsecond)
	// maxUnsent limits the results that wait for a client that does not read.
	maxUnsent = 256
	// releaseInterval is how often the idle workers of a stream exit.
	releaseInterval = 10 * time.Second
)

// job is a write that has been accepted.
type job struct {
	*pb.BatchedWrite
	ctx    context.Context
	cancel context.CancelFunc
}

// session serves one stream. One goroutine receives batches, a worker runs each write, and the
// handler's goroutine sends the results.
type session struct {
	service *Service
	stream  pb.BatchService_StreamWritesServer
	base    context.Context
	// idle passes a job to a waiting worker, whose stack has already grown. The zero job ends a worker.
	idle    chan job
	results chan *pb.BatchedResult
	// ended is closed when no more results are sent.
	ended   chan struct{}
	workers sync.WaitGroup

	mu     sync.Mutex
	closed bool
	// owed counts the writes whose results have not been sent.
	owed    int
	running map[uint64]context.CancelFunc
}

func newSession(service *Service, stream pb.BatchService_StreamWritesServer) *session {
	return &session{
		service: service, stream: stream, base: callContext(stream.Context()), running: map[uint64]context.CancelFunc{},
		idle: make(chan job), results: make(chan *pb.BatchedResult, maxUnsent), ended: make(chan struct{}),
	}
}

func (s *session) run() (err error) {
	defer s.end()
	received := make(chan error, 1)
	go func() { received <- s.receive() }() // gRPC unblocks it when the handler returns
	release := time.NewTicker(releaseInterval)
	defer release.Stop()
	ctx, stopping := s.stream.Context(), s.service.Stopping
	for closing := false; !closing || !s.close(); {
		select {
		case first := <-s.results:
			if err := s.send(s.collect(first)); err != nil {
				return err
			}
		case err = <-received:
			closing = true
		case <-stopping:
			closing, stopping = true, nil
		case <-release.C:
			for s.offer(job{}) {
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// send ends the stream if the client does not read, because its workers count toward the limit of the node.
func (s *session) send(response *pb.StreamWritesResponse) error {
	aborted := make(chan error, 1)
	timer := time.AfterFunc(s.service.SendTimeout, func() {
		err := fault.New(fault.SlowConsumer, "the client did not read for %s", s.service.SendTimeout).
			WithHint("writes without a result may have been applied; retry them with the same request IDs")
		core.CallFrom(s.stream.Context()).Abort(err)
		aborted <- err
	})
	err := s.stream.Send(response)
	if !timer.Stop() {
		return <-aborted // Abort must not run after the handler has returned
	}
	return err
}

// close accepts no more writes, and reports whether all results have been sent.
func (s *session) close() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return s.owed == 0
}

// end cancels the unfinished writes and waits for the workers.
func (s *session) end() {
	s.mu.Lock()
	s.closed = true
	for _, cancel := range s.running {
		cancel()
	}
	s.mu.Unlock()
	close(s.ended)
	close(s.idle)
	s.workers.Wait()
}

// collect returns the results that are ready.
func (s *session) collect(first *pb.BatchedResult) *pb.StreamWritesResponse {
	runtime.Gosched() // lets the other writes of the same log entry finish
	all := append(make([]*pb.BatchedResult, 0, 1+len(s.results)), first)
	for size := len(first.Response); len(all) < cap(all) && size < batch.MaxBytes; {
		next := <-s.results
		all, size = append(all, next), size+len(next.Response)+len(next.Status)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owed -= len(all)
	return &pb.StreamWritesResponse{Results: all}
}

func (s *session) receive() error {
	const hint = "no write of this batch or a later one was started; send them in smaller batches on a new stream"
	for {
		request, err := s.stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case fault.Is(err, fault.TooLarge):
			return fault.New(fault.TooLarge, "a batch must not exceed %s", fault.Size(batch.MaxBytes)).WithHint(hint)
		case err != nil:
			return err
		case len(request.GetWrites()) > batch.MaxWrites:
			return fault.New(fault.TooLarge, "a batch must not have more than %d writes (got %d)", batch.MaxWrites, len(request.GetWrites())).WithHint(hint)
		}
		now := time.Now()
		for _, w := range request.GetWrites() {
			if err := s.start(w, now); err != nil {
				s.respond(&pb.BatchedResult{Id: w.GetId(), Status: encode(err), SendSeparately: !fault.Is(err, fault.Invalid)})
			}
		}
		s.cancel(request.GetCancel())
	}
}

// start passes a write to a worker. If it returns an error, the caller must send that as the result.
func (s *session) start(w *pb.BatchedWrite, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owed++
	switch {
	case s.closed:
		return fault.New(fault.Unavailable, "this node is stopping; nothing was changed")
	case s.running[w.GetId()] != nil:
		return fault.Field("id", "an unfinished write of this stream has the ID %d", w.GetId())
	case !batch.Allows(w.GetMethod()):
		return fault.New(fault.Unsupported, "the method %.100q cannot be part of a batch", w.GetMethod())
	case len(w.GetRequest()) > batch.MaxWriteBytes:
		return fault.Oversized("request", "a write in a batch", len(w.GetRequest()), batch.MaxWriteBytes)
	case s.owed > batch.MaxWrites:
		return fault.New(fault.Busy, "a stream must not have more than %d unfinished writes", batch.MaxWrites)
	}
	j := job{BatchedWrite: w}
	if timeout := min(w.GetTimeoutMicros(), maxTimeoutMicros); timeout > 0 {
		j.ctx, j.cancel = context.WithDeadline(s.base, now.Add(time.Duration(timeout)*time.Microsecond))
	} else {
		j.ctx, j.cancel = context.WithCancel(s.base)
	}
	if !s.offer(j) && !s.addWorker(j) {
		j.cancel()
		return fault.New(fault.Busy, "this node has reached its limit of %d concurrent writes in batches", maxWorkers)
	}
	s.running[w.GetId()] = j.cancel
	return nil
}

// offer reports whether an idle worker has taken a job.
func (s *session) offer(j job) bool {
	select {
	case s.idle <- j:
		return true
	default:
		return false
	}
}

func (s *session) addWorker(first job) bool {
	if s.service.workers.Add(1) > maxWorkers {
		s.service.workers.Add(-1)
		return false
	}
	s.workers.Go(func() {
		defer s.service.workers.Add(-1)
		for j := first; j.BatchedWrite != nil; j = <-s.idle {
			response, err := s.service.Call(j.ctx, j.Method, j.Request)
			j.cancel()
			s.respond(s.finish(j.Id, response, err))
		}
	})
	return true
}

func (s *session) finish(id uint64, response []byte, err error) *pb.BatchedResult {
	s.mu.Lock()
	delete(s.running, id)
	s.mu.Unlock()
	if err != nil {
		return &pb.BatchedResult{Id: id, Status: encode(err)}
	}
	return &pb.BatchedResult{Id: id, Response: response}
}

func (s *session) respond(result *pb.BatchedResult) {
	select {
	case s.results <- result:
	case <-s.ended:
	}
}

func (s *session) cancel(ids []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if cancel := s.running[id]; cancel != nil {
			cancel()
		}
	}
}

// encode returns the status of an error. It is never empty, which would mean success.
func encode(err error) []byte {
	failure := grpcstatus.Convert(status.ToGRPC(err)).Proto()
	encoded, err := proto.Marshal(failure)
	if err != nil {
		return encode(fault.New(fault.Internal, "cannot encode the error of the write"))
	}
	return encoded
}
