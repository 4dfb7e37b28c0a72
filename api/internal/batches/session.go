package batches

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/protocol/batch"
)

const (
	// maxTimeoutMicros keeps a timeout from overflowing.
	maxTimeoutMicros = uint64(24 * time.Hour / time.Microsecond)
	// maxSharedBytes limits the request of a write that shares a goroutine. The validation of a larger one would delay the others.
	maxSharedBytes = 4 << 10
	// releaseInterval is how often the idle workers of a stream exit.
	releaseInterval = 10 * time.Second
)

// session serves one stream. One goroutine receives batches, workers run the writes, and the handler's goroutine sends the results.
type session struct {
	service    *Service
	stream     pb.BatchService_StreamWritesServer
	base       context.Context
	omitConfig bool
	// starting runs deferrable writes up to their proposal, and finishing from their result on.
	starting, finishing lane
	// idle passes a function to a waiting worker, whose stack has already grown. nil ends a worker.
	idle chan func()
	// ready signals that there are results, and sent that some have been taken.
	ready, sent chan struct{}
	// ended is closed when no more results are sent.
	ended               chan struct{}
	unfinished, workers sync.WaitGroup

	mu     sync.Mutex
	closed bool
	// owed counts the writes whose results have not been sent, and counted those of them that are in Service.writes.
	owed, counted int
	running       map[uint64]*Write
	results       []*pb.BatchedResult
}

func newSession(service *Service, stream pb.BatchService_StreamWritesServer, omitConfig bool) *session {
	s := &session{
		service: service, stream: stream, base: callContext(stream.Context()), omitConfig: omitConfig, running: map[uint64]*Write{},
		idle: make(chan func()), ready: make(chan struct{}, 1), sent: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	s.starting.spawn, s.finishing.spawn, s.finishing.flush = s.spawn, s.spawn, s.announce
	s.starting.flush = func() {
		service.Flush()
		s.announce()
	}
	return s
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
		case <-s.ready:
			if err := s.send(s.collect()); err != nil {
				return err
			}
		case err = <-received:
			closing = true
		case <-stopping:
			closing, stopping = true, nil
		case <-release.C:
			for s.offer(nil) {
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// send ends the stream if the client does not read, because its writes count toward the limit of the node.
func (s *session) send(results []*pb.BatchedResult) error {
	if len(results) == 0 {
		return nil
	}
	if s.service.BeforeSend != nil {
		s.service.BeforeSend()
	}
	aborted := make(chan error, 1)
	timer := time.AfterFunc(s.service.SendTimeout, func() {
		err := fault.New(fault.SlowConsumer, "the client did not read for %s", s.service.SendTimeout).
			WithHint("writes without a result may have been applied; retry them with the same request IDs")
		core.CallFrom(s.stream.Context()).Abort(err)
		aborted <- err
	})
	err := s.stream.Send(&pb.StreamWritesResponse{Results: results})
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
	for _, w := range s.running {
		w.cancel()
	}
	s.mu.Unlock()
	close(s.ended)
	s.unfinished.Wait()
	s.service.writes.Add(-int64(s.counted))
	close(s.idle)
	s.workers.Wait()
}

// announce has the results sent, if there are any.
func (s *session) announce() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.results) > 0 {
		lifecycle.Wake(s.ready)
	}
}

// collect returns the results that are ready.
func (s *session) collect() []*pb.BatchedResult {
	runtime.Gosched() // lets the other writes of the same log entry finish
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for size := 0; n < len(s.results) && size < batch.MaxBytes; n++ {
		size += len(s.results[n].Response) + len(s.results[n].Status)
	}
	all := slices.Clone(s.results[:n])
	if s.results = slices.Delete(s.results, 0, n); len(s.results) > 0 {
		lifecycle.Wake(s.ready)
	}
	s.owed -= n
	released := max(s.counted-s.owed, 0)
	s.counted -= released
	s.service.writes.Add(-int64(released))
	lifecycle.Wake(s.sent)
	return all
}

// awaitRoom keeps a client that does not read from adding rejections without limit. It returns false if the stream has ended.
func (s *session) awaitRoom() bool {
	for {
		s.mu.Lock()
		room := s.owed <= 2*batch.MaxWrites
		s.mu.Unlock()
		if room {
			return true
		}
		select {
		case <-s.sent:
		case <-s.ended:
			return false
		}
	}
}

func (s *session) receive() error {
	const hint = "no write of this batch or a later one was started; send them in smaller batches on a new stream"
	for s.awaitRoom() {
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
		s.start(request)
	}
	return nil
}

// start passes the writes of a batch to workers, and applies its cancellations.
func (s *session) start(request *pb.StreamWritesRequest) {
	now, together := time.Now(), make([]func(), 0, len(request.GetWrites()))
	defer func() { s.starting.add(together...) }()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range request.GetWrites() {
		s.owed++
		if err := s.admit(in); err != nil {
			s.results = append(s.results, &pb.BatchedResult{Id: in.GetId(), Status: encode(err), SendSeparately: !fault.Is(err, fault.Invalid)})
			lifecycle.Wake(s.ready)
			continue
		}
		w := &Write{BatchedWrite: in, OmitConfig: s.omitConfig, session: s}
		w.Deferrable = s.service.Defers != nil && s.service.Defers(in.Method) && len(in.Request) <= maxSharedBytes
		if timeout := min(in.TimeoutMicros, maxTimeoutMicros); timeout > 0 {
			w.deadline = now.Add(time.Duration(timeout) * time.Microsecond)
		}
		s.running[in.Id] = w
		s.unfinished.Add(1)
		if w.Deferrable {
			together = append(together, func() { s.service.Call(w) })
			continue
		}
		s.spawn(func() {
			s.service.Call(w)
			s.announce()
		})
	}
	for _, id := range request.GetCancel() {
		if w := s.running[id]; w != nil {
			w.cancel()
		}
	}
}

// admit counts a write toward the limit of the node, or returns why it is not started.
func (s *session) admit(w *pb.BatchedWrite) error {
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
	if s.service.writes.Add(1) > maxWrites {
		s.service.writes.Add(-1)
		return fault.New(fault.Busy, "this node has reached its limit of %d concurrent writes in batches", maxWrites)
	}
	s.counted++
	return nil
}

// offer reports whether an idle worker has taken a function.
func (s *session) offer(f func()) bool {
	select {
	case s.idle <- f:
		return true
	default:
		return false
	}
}

// spawn runs a step of an unfinished write in a worker.
func (s *session) spawn(step func()) {
	if s.offer(step) {
		return
	}
	kept := s.service.workers.Add(1) <= maxWrites
	s.workers.Go(func() {
		defer s.service.workers.Add(-1)
		for f := step; f != nil; f = <-s.idle {
			f()
			if !kept {
				return
			}
		}
	})
}

// finish stores the result of a write for the next announce.
func (s *session) finish(result *pb.BatchedResult) {
	s.mu.Lock()
	delete(s.running, result.Id)
	s.results = append(s.results, result)
	s.mu.Unlock()
	s.unfinished.Done()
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
