package client

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// openFor opens a stream that a group may serve on a server that may get its request, which the caller then sends.
func (c *Client) openFor(ctx context.Context, desc *grpc.StreamDesc, method string, request any, opts ...grpc.CallOption) (*stream, error) {
	d := c.detourOf(method, request)
	if d == nil {
		return c.open(ctx, desc, method, false, opts...)
	}
	ctx, token, err := c.authorize(ctx)
	if err != nil {
		return nil, err
	}
	c.federatedStream.Store(false)
	for own, failures := c.index(), 1; ; failures++ {
		attempt, at, stop := d.begin(ctx, own, true)
		attempt, introduced := c.regions.introduce(attempt, at)
		s, err := c.conns[at].NewStream(attempt, desc, method, opts...)
		if err == nil {
			context.AfterFunc(s.Context(), stop)
			d.announce(at)
			return &stream{ClientStream: s, client: c, at: at, token: token, introduced: introduced, detour: d, attempt: attempt}, nil
		}
		err = c.convert(at, rerouted(attempt, err), false)
		stop()
		own = c.advance(own)
		if ctx.Err() != nil || failures > len(c.conns) || failures == len(c.conns) && !d.await(ctx) {
			return nil, err
		}
	}
}

// rerouted replaces the error of a stream that a detour has canceled with a temporary one. attempt can be nil.
func rerouted(attempt context.Context, err error) error {
	if err != nil && attempt != nil && errors.Is(context.Cause(attempt), errRerouted) {
		return status.Error(codes.Unavailable, errRerouted.Error())
	}
	return err
}

// lateStream opens with its request, because the namespace decides which servers may get that.
type lateStream struct {
	// ClientStream is unopened until then.
	grpc.ClientStream
	open func(request any) (*stream, error)
}

func (s *lateStream) SendMsg(m any) error {
	if _, waits := s.ClientStream.(unopened); waits {
		opened, err := s.open(m)
		if err != nil {
			return err
		}
		s.ClientStream = opened
	}
	return s.ClientStream.SendMsg(m)
}

var errUnopened = status.Error(codes.FailedPrecondition, "the request of the stream has not been sent")

type unopened struct{ ctx context.Context }

func (unopened) Header() (metadata.MD, error) { return nil, errUnopened }
func (unopened) Trailer() metadata.MD         { return nil }
func (unopened) CloseSend() error             { return errUnopened }
func (u unopened) Context() context.Context   { return u.ctx }
func (unopened) SendMsg(any) error            { return errUnopened }
func (unopened) RecvMsg(any) error            { return errUnopened }
