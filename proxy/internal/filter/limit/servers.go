package limit

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/retry"
	"supercluster/limits/rule"
)

const (
	// maxAsks is the number of leases that one call returns.
	maxAsks = 256
	// failover is the part of an outage in which calls are retried, while the proxy looks for another server.
	// After it, requests are not held up by servers that are known to be gone.
	failover = time.Second
	// outageGap is the time without failures after which the next one starts a new outage.
	outageGap = 10 * time.Second
)

// servers calls the server that the proxy gets its configuration from.
type servers struct {
	conn   grpc.ClientConnInterface
	log    *slog.Logger
	holder uint64

	mu                                sync.Mutex
	firstFailure, lastFailure, warned time.Time
}

// tokens returns one grant for each question.
func (s *servers) tokens(ctx context.Context, asks []*pb.TokenAsk) ([]*pb.CounterGrant, error) {
	out := &pb.TokenGrants{}
	err := s.call(ctx, func() error {
		err := s.conn.Invoke(ctx, rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, &pb.RateCall{Tokens: &pb.TokenAsks{Holder: s.holder, Asks: asks}}, out)
		for _, a := range asks { // a call that failed may have arrived
			a.Returned, a.Admitted, a.Refused = 0, 0, 0
		}
		if err == nil && len(out.GetGrants()) != len(asks) {
			return errors.New("the server did not return a grant for each request for tokens")
		}
		return err
	})
	return out.GetGrants(), err
}

// place is one unit of a connection limit. The server counts it while its stream is open.
type place struct {
	free   func()
	opened time.Time // zero if no server counts it
	// uncounted is the reason why no server counts it.
	uncounted error
}

// occupy returns nil if the counter is at its limit.
func (s *servers) occupy(ctx context.Context, counter string, timeout time.Duration) *place {
	held, free := context.WithCancel(metadata.AppendToOutgoingContext(context.Background(), rule.Metadata+"0", counter))
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(ctx, free)()
	var decision *extprocv3.ProcessingResponse
	err := s.call(ctx, func() error {
		stream, err := extprocv3.NewExternalProcessorClient(s.conn).Process(held)
		if err == nil {
			// As from Envoy, but without any header. If this fails, Recv returns the reason.
			_ = stream.Send(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: &extprocv3.HttpHeaders{}}})
			decision, err = stream.Recv()
		}
		return err
	})
	switch {
	case err != nil:
		return &place{free: free, uncounted: err}
	case decision.GetImmediateResponse() != nil:
		free()
		return nil
	}
	return &place{free: free, opened: time.Now()}
}

func (s *servers) call(ctx context.Context, attempt func() error) error {
	pause := retry.Backoff{First: 5 * time.Millisecond, Max: 25 * time.Millisecond}
	for {
		err := attempt()
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return err
		}
		outage, code := s.note(err), status.Code(err)
		if err == nil {
			return nil
		}
		if lost := code == codes.Unavailable || code == codes.Canceled; !lost || outage >= failover || !retry.Sleep(ctx, pause.Next()) {
			s.warn(err)
			return err
		}
	}
}

// note records the result of an attempt, and returns how long attempts have been failing.
func (s *servers) note(err error) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.lastFailure = time.Time{}
		return 0
	}
	now := time.Now()
	if now.Sub(s.lastFailure) > outageGap {
		s.firstFailure = now
	}
	s.lastFailure = now
	return now.Sub(s.firstFailure)
}

func (s *servers) warn(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.warned) >= time.Minute {
		s.warned = time.Now()
		s.log.Warn("cannot count requests for global limits", "error", err)
	}
}
