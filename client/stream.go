package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
)

// leaderCheckInterval is how often an idle watch checks that its server has a leader, and
// leaderCheckTimeout limits one check. A server without a leader keeps the stream open but has
// nothing to send.
const leaderCheckInterval, leaderCheckTimeout = 2 * time.Second, 2 * time.Second

// NewStream implements grpc.ClientConnInterface. It tries each server once, starting with the
// current one. The stream itself returns plain gRPC errors: see [Client.StreamError].
func (c *Client) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if failover.InGroup(method) && c.regions.maySpan() {
		open := func(request any) (*stream, error) { return c.openFor(ctx, desc, method, request, opts...) }
		return &lateStream{ClientStream: unopened{ctx}, open: open}, nil
	}
	s, err := c.open(ctx, desc, method, failover.Allows(method, false), opts...)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// StreamError converts an error of a stream on the current server to the form that unary calls
// return.
func (c *Client) StreamError(err error) error { return c.convert(c.index(), err, false) }

// stream is a stream on the server with the index at.
type stream struct {
	grpc.ClientStream
	client *Client
	at     int
	// token is the token with which the stream was opened, if any.
	token string
	// introduced is true until the server has said whether it is in the client's region.
	introduced bool
	// detour is set for a stream that another member of a group may serve. It can cancel attempt.
	detour  *detour
	attempt context.Context
}

func (c *Client) open(ctx context.Context, desc *grpc.StreamDesc, method string, federated bool, opts ...grpc.CallOption) (*stream, error) {
	ctx, token, err := c.authorize(ctx)
	if err != nil {
		return nil, err
	}
	c.federatedStream.Store(federated)
	for at, failures := c.first(federated), 1; ; failures++ {
		attempt, introduced := c.regions.introduce(ctx, at)
		s, err := c.conns[at].NewStream(attempt, desc, method, opts...)
		if err == nil {
			return &stream{ClientStream: s, client: c, at: at, token: token, introduced: introduced}, nil
		}
		err = c.convert(at, err, false)
		if at = c.after(at, federated); failures >= len(c.conns) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// RecvMsg implements grpc.ClientStream.
func (s *stream) RecvMsg(m any) error {
	err := rerouted(s.attempt, s.ClientStream.RecvMsg(m))
	if s.detour != nil && status.Code(err) == codes.Unavailable {
		s.detour.survey(true)
	}
	if err == nil && !s.client.accepted.Load() {
		s.client.accepted.Store(true)
	}
	if s.introduced {
		s.introduced = false
		md, _ := s.Header() // it has arrived, unless the stream has failed
		if md == nil && err != nil {
			md = s.Trailer()
		}
		s.client.regions.note(s.at, md)
	}
	return err
}

// fail converts an error of the stream and makes its server current, so that Next leaves that
// server even if unary calls have moved on in the meantime.
func (s *stream) fail(err error) error {
	s.client.current.Store(int64(s.at))
	if s.client.regions.leave(s.at); errors.Is(err, io.EOF) {
		return fault.New(fault.Unavailable, "the server closed the stream")
	}
	if err = s.client.convert(s.at, err, false); s.client.superseded(s.token, err) {
		return fault.New(fault.Unavailable, "the token of the stream was replaced")
	}
	return err
}

// WatchOnce opens one watch stream and calls handle with each response. It calls opened, if that is
// not nil, with the response header when the server has accepted the watch. It returns when ctx
// ends, the stream fails or a callback returns an error, and never returns nil.
//
// WatchOnce advances the position in request after each response. If the error is [Temporary],
// pause, call [Client.Next] and call WatchOnce with the same request to resume. With several
// servers, it also requests progress responses, and fails if its server has no leader. If the token
// of the stream expires or is revoked after Config.Token has replaced it, the error is temporary.
//
// The watch stays in the client's own region. See [Client.WatchFederated].
func (c *Client) WatchOnce(
	ctx context.Context, request *pb.WatchRequest, opened func(header metadata.MD) error, handle func(*pb.WatchResponse) error,
) error {
	return c.watch(ctx, request, nil, opened, handle)
}

// watch implements WatchFederated, or WatchOnce if region is nil.
func (c *Client) watch(
	ctx context.Context, request *pb.WatchRequest, region *string, opened func(header metadata.MD) error, handle func(*pb.WatchResponse) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if len(c.conns) > 1 {
		request.Progress = durationpb.New(leaderCheckInterval)
	}
	s, err := c.openWatch(ctx, request, region != nil)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.SendMsg(request), s.CloseSend()); err != nil {
		return s.fail(err)
	}
	header, _ := s.Header() // without a header, RecvMsg returns the error
	if region != nil {
		if err := s.enterRegion(request, region, header); err != nil {
			return err
		}
	}
	if header != nil && opened != nil {
		if err := opened(header); err != nil {
			return err
		}
	}
	for {
		w := &pb.WatchResponse{}
		if err := s.RecvMsg(w); err != nil {
			return s.fail(err)
		}
		if err := handle(w); err != nil {
			return err
		}
		if w.GetRevision() > 0 {
			request.FromRevision, request.FromIncarnation = w.GetRevision()+1, w.GetIncarnation()
		}
		if region != nil && *region != "" && s.detour == nil && c.regions.returned() {
			return ErrRegionChanged
		}
		if w.GetProgress() && len(c.conns) > 1 && c.leaderless(ctx, s.at) {
			c.current.Store(int64(s.at))
			c.regions.leave(s.at)
			return fault.New(fault.Unavailable, "%s has no leader", c.config.Servers[s.at])
		}
	}
}

// openWatch opens the stream of a watch. One of secrets or certificates follows the reads of those.
func (c *Client) openWatch(ctx context.Context, request *pb.WatchRequest, federated bool) (*stream, error) {
	const method = pb.WatchService_Watch_FullMethodName
	desc := &grpc.StreamDesc{ServerStreams: true}
	if federated && c.detourOf(method, request) != nil {
		return c.openFor(ctx, desc, method, request)
	}
	return c.open(ctx, desc, method, federated)
}

// leaderless reports whether the health check of a server shows that it has no leader.
func (c *Client) leaderless(ctx context.Context, at int) bool {
	state, _ := c.health(ctx, at)
	return state == grpc_health_v1.HealthCheckResponse_NOT_SERVING
}
