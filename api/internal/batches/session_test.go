package batches

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
	"supercluster/test/testutil/bubble"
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
		service := &Service{SendTimeout: time.Second, Call: func(w *Write) {
			<-time.After(time.Minute) // does not count toward the timeout
			w.Finish(nil, nil)
		}}
		start := time.Now()
		err := service.StreamWrites(stream)
		left := service.workers.Load() + service.writes.Load()
		if !fault.Is(err, fault.SlowConsumer) || time.Since(start) != time.Minute+time.Second || left != 0 {
			t.Errorf("%v after %s, with %d workers and writes", err, time.Since(start), left)
		}
	})
}

// timedStream delivers one batch, and records when each result is sent.
type timedStream struct {
	unreadStream
	sent map[uint64]time.Time
}

func (s *timedStream) Send(response *pb.StreamWritesResponse) error {
	for _, r := range response.GetResults() {
		s.sent[r.GetId()] = time.Now()
	}
	return nil
}

// serveTogether serves a batch of deferrable writes with a timeout of an hour, and returns how long each took.
func serveTogether(t *testing.T, writes uint64, call func(*Write), flush func()) (took []time.Duration) {
	stream := &timedStream{unreadStream{ctx: t.Context(), request: &pb.StreamWritesRequest{}}, map[uint64]time.Time{}}
	for id := range writes {
		stream.request.Writes = append(stream.request.Writes, &pb.BatchedWrite{Id: id, Method: method, TimeoutMicros: 3600e6})
	}
	service, start := &Service{SendTimeout: time.Second, Call: call, Flush: flush, Defers: always}, time.Now()
	if err := service.StreamWrites(stream); err != nil {
		t.Fatal(err)
	}
	for id := range writes {
		took = append(took, stream.sent[id].Sub(start))
	}
	return took
}

func TestDeferredWrites_AreFlushedTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var queued []*Write
		var flushed []int
		serveTogether(t, 100, func(w *Write) { queued = append(queued, w) }, func() {
			flushed = append(flushed, len(queued))
			for _, w := range queued {
				w.Continue(func() { w.Finish(nil, nil) })
			}
		})
		if !slices.Equal(flushed, []int{100}) {
			t.Errorf("flushed %v writes", flushed)
		}
	})
}

func TestDeferredWrites_DoNotWaitForASlowOne(t *testing.T) {
	waits := map[time.Duration]func(*Write){ // by the delay of the other writes
		0:       func(w *Write) { <-w.Done() },
		maxTurn: func(*Write) { <-time.After(time.Hour) },
	}
	for delay, slow := range waits {
		for _, slowToStart := range []bool{true, false} {
			bubble.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var queued []*Write
				took := serveTogether(t, 5, func(w *Write) {
					if w.Id%2 == 1 && slowToStart {
						slow(w)
					}
					mu.Lock()
					defer mu.Unlock()
					queued = append(queued, w)
				}, func() {
					mu.Lock()
					defer mu.Unlock()
					for _, w := range queued {
						w.Continue(func() {
							if w.Id%2 == 1 && !slowToStart {
								slow(w)
							}
							w.Finish(nil, nil)
						})
					}
					queued = nil
				})
				if max(took[0], took[2], took[4]) > 2*delay || min(took[1], took[3]) < time.Hour {
					t.Errorf("slow to start: %t; the writes took %v, want at most %s for the fast ones", slowToStart, took, 2*delay)
				}
			})
		}
	}
}

func TestWrite_EndsLikeAnOrdinaryContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, deadline := &session{base: context.Background()}, time.Now().Add(time.Second)
		polled, parent := &Write{session: s, deadline: deadline}, &Write{session: s, deadline: deadline}
		canceled := &Write{session: s, deadline: deadline}
		canceled.cancel()
		child, cancel := context.WithTimeout(parent, time.Hour)
		defer cancel()
		if err := errors.Join(polled.Err(), child.Err()); err != nil {
			t.Fatal(err)
		}
		<-child.Done()
		got := []error{polled.Err(), child.Err(), canceled.Err()}
		if !time.Now().Equal(deadline) || !slices.Equal(got, []error{context.DeadlineExceeded, context.DeadlineExceeded, context.Canceled}) {
			t.Errorf("%v, %s after the deadline", got, time.Since(deadline))
		}
	})
}
