package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

// lockWatchLife is how long one stream is used. The stream has no heartbeats, so only a new one shows
// that its server still follows the region.
const lockWatchLife = 10 * time.Second

// followLock passes the states of a lock to handle, possibly repeated, and returns nil once handle
// returns false. It continues on the next server after a temporary error.
func (c *Client) followLock(ctx context.Context, name string, handle func(*pb.Lock) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.hub.ctx, cancel)()
	for failures := 1; ; failures++ {
		start := time.Now()
		err := c.watchLock(ctx, name, handle)
		switch {
		case err == nil:
			return nil
		case c.hub.ctx.Err() != nil:
			return errClosed
		case ctx.Err() != nil:
			return ctx.Err()
		case !Temporary(err) && !fault.Is(err, fault.Exhausted):
			return concise(err)
		case time.Since(start) > time.Second:
			failures = 1
		default:
			sleep(ctx, retry.Jitter(retry.Pause(retry.FirstPause, retry.MaxPause, failures)), nil)
		}
	}
}

// watchLock uses one stream. It leaves a server that fails or does not send the first state in time.
func (c *Client) watchLock(ctx context.Context, name string, handle func(*pb.Lock) bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	at, received := c.index(), false
	timer := time.AfterFunc(maxPatience, func() { cancel(errStreamUsed) })
	defer timer.Stop()
	request := &pb.WatchLockRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name}
	s, err := c.openFor(ctx, &grpc.StreamDesc{ServerStreams: true}, pb.LockService_WatchLock_FullMethodName, request)
	if err == nil {
		at = s.at
		err = cmp.Or(s.SendMsg(request), s.CloseSend())
		for r := new(pb.WatchLockResponse); err == nil; r = new(pb.WatchLockResponse) {
			if err = s.RecvMsg(r); err != nil {
				break
			}
			if !received {
				received = true
				timer.Reset(lockWatchLife)
			}
			if !handle(r.GetLock()) {
				return nil
			}
		}
		if errors.Is(err, io.EOF) {
			err = errStreamUsed
		} else if err = c.convert(at, err, false); c.superseded(s.token, err) {
			return errStreamUsed
		}
	}
	if errors.Is(context.Cause(ctx), errStreamUsed) {
		if !received {
			c.advance(at)
		}
		return errStreamUsed
	}
	if ctx.Err() == nil {
		c.advance(at)
	}
	return err
}

var errStreamUsed error = fault.New(fault.Unavailable, "the stream has ended")
