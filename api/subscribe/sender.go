package subscribe

import (
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// sender sends in the goroutine of the call. gRPC has no deadline for one send, so a timer aborts the
// stream if the client does not read.
type sender struct {
	stream  grpc.ServerStream
	timeout time.Duration
	timer   *time.Timer
	// last is when the last message was sent.
	last time.Time

	mu     sync.Mutex
	closed bool
	late   error
}

func newSender(stream grpc.ServerStream, abort func(error), timeout time.Duration) *sender {
	s := &sender{stream: stream, timeout: timeout}
	s.timer = time.AfterFunc(time.Hour, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closed && s.late == nil {
			s.late = fault.New(fault.SlowConsumer, "the client did not read for %s", timeout).
				WithHint("subscribe again with the position of each target")
			abort(s.late)
		}
	})
	s.timer.Stop()
	return s
}

func (s *sender) send(m *pb.SubscribeResponse) error { return s.sendAny(m) }

// sendAny sends a response, or an rpc.Shared that contains one.
func (s *sender) sendAny(m any) error {
	s.timer.Reset(s.timeout)
	err := s.stream.SendMsg(m)
	s.timer.Stop()
	s.last = time.Now()
	return err
}

// close returns the reason for the end of the stream: a late send, or else err.
func (s *sender) close(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.late != nil {
		return s.late
	}
	return err
}
