package etcd

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
)

// The code Unavailable makes etcd's clients open the stream again and resume.
var (
	errStopped     = Reject(fault.Unavailable, rpctypes.ErrGRPCStopped)
	errSlowClient  = Reject(fault.SlowConsumer, grpcstatus.Error(codes.Unavailable, "etcdserver: the client has stopped reading the stream"))
	errStreamEnded = errors.New("the stream has ended")
)

// sender sends the messages of a stream, and aborts the stream if one takes too long.
type sender struct {
	stream  grpc.ServerStream
	timeout time.Duration
	timer   *time.Timer

	// mu keeps an abort from following the end of the handler.
	mu     sync.Mutex
	closed bool
}

func (s *sender) send(message any) error {
	s.timer.Reset(s.timeout)
	defer s.timer.Stop()
	return s.stream.SendMsg(message)
}

// serve runs the handler of a stream. Its context also ends when the node stops, the client stops
// reading, or the leader that the client requires is lost.
func (api *API) serve(stream grpc.ServerStream, run func(context.Context, *sender) error) error {
	running, stop := core.UntilStop(stream.Context(), api.cfg.Stopping, nil)
	defer stop()
	ctx, end := context.WithCancelCause(running)
	defer end(errStreamEnded)
	if requiresLeader(ctx) {
		go api.endWithoutLeader(ctx, end)
	}
	out := &sender{stream: stream, timeout: api.cfg.Core.Watches.SendTimeout()}
	out.timer = time.AfterFunc(time.Hour, func() {
		out.mu.Lock()
		defer out.mu.Unlock()
		if abort := core.CallFrom(ctx).Abort; !out.closed && abort != nil {
			end(errSlowClient)
			abort(errSlowClient)
		}
	})
	out.timer.Stop()
	err := run(ctx, out)
	out.mu.Lock()
	defer out.mu.Unlock()
	if out.closed = true; err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return api.orStopped(err)
}

// orStopped replaces the error of a wait that has ended because the node stops.
func (api *API) orStopped(err error) error {
	select {
	case <-api.cfg.Stopping:
		if errors.Is(err, context.Canceled) {
			return errStopped
		}
	default:
	}
	return err
}

// asWatch runs a wait that counts against the limits on watches.
func (api *API) asWatch(ctx context.Context, run func() error) error {
	release, err := api.space(ctx).CountWatch()
	if f, ok := fault.As(err); ok && f.Kind == fault.Busy { // unlike a rate limit, this does not pass by itself
		return fault.Wrap(fault.Busy, exact{rpctypes.ErrGRPCRequestTooManyRequests}, "%s", f.Message)
	}
	if err != nil {
		return err
	}
	defer release()
	if err = run(); err != nil && errors.Is(context.Cause(ctx), errSlowClient) {
		api.cfg.Core.Watches.CountSlow(ctx)
	}
	return err
}
