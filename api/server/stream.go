package server

import (
	"context"
	"time"

	"google.golang.org/grpc"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/streams"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// abortGrace is how long the client of an aborted HTTP stream has to read the error.
const abortGrace = 500 * time.Millisecond

func (s *Server) createStreamGuard() (err error) {
	s.openStreams, err = streams.New(streams.Config{
		Policy: func() *rbac.Policy { return s.cfg.Views.View().Policy() }, Principal: s.streamPrincipal, Meter: s.cfg.Meter,
		Group: s.groupPolicy, Valid: s.logins.Valid,
	})
	return err
}

// runStream runs the handler of an admitted stream for as long as the caller has access. version is
// from before the caller was authenticated.
func (s *Server) runStream(ctx context.Context, c *call, version streams.Version, stream grpc.ServerStream, handler func(grpc.ServerStream) error) (err error) {
	if c.row.Public {
		return handler(&checkedStream{ServerStream: stream, ctx: ctx, s: s, row: c.row})
	}
	id := c.ID()
	c.shared.Abort = func(cause error) { abort(stream, c.row.toGRPC(cause, id)) }
	c.shared.AuditDenial = func(err error) { s.auditPartialDenial(ctx, c, err) }
	open := s.openStreams.Open(ctx, streams.Call{Caller: &c.Caller, Rule: &c.row.Rule, Version: version, Abort: c.shared.Abort})
	defer func() {
		if cause := open.Close(); cause != nil {
			err = cause
		}
	}()
	// Services of other packages find the caller where package access looks for it.
	ctx = access.WithStream(open.Context(), &c.Caller)
	return handler(&guardedStream{checkedStream{ServerStream: stream, ctx: ctx, s: s, row: c.row}, open})
}

// abort unblocks a handler that waits for its client. The errors mean that the client is gone.
func abort(stream grpc.ServerStream, cause error) {
	if lines, ok := stream.(*ndjson); ok {
		_ = lines.control.SetWriteDeadline(time.Now().Add(abortGrace))
		return
	}
	if call, ok := stream.(*etcdStream); ok {
		call.Abort()
		return
	}
	// The public API of gRPC ends a stream only when its handler returns, so a handler that blocks
	// would need a second goroutine. TestStreams_BlockedHandlersEnd fails if this method goes away.
	transport := grpc.ServerTransportStreamFromContext(stream.Context())
	if t, ok := transport.(interface {
		WriteStatus(*grpcstatus.Status) error
	}); ok {
		_ = t.WriteStatus(grpcstatus.Convert(cause))
	}
}

// guardedStream passes no message in either direction once the caller has lost access.
type guardedStream struct {
	checkedStream
	open *streams.Stream
}

func (g *guardedStream) SendMsg(m any) error {
	if err := g.awaitPolicy(); err != nil {
		return g.causeOf(err)
	}
	if err := g.open.Verify(); err != nil {
		return err
	}
	return g.causeOf(g.checkedStream.SendMsg(m))
}

func (g *guardedStream) RecvMsg(m any) error {
	if err := g.checkedStream.RecvMsg(m); err != nil {
		return g.causeOf(err)
	}
	return g.open.Verify()
}

// awaitPolicy waits until the view has every change of the policy that the store has applied,
// because a message that was read from the store may be newer than the view. Proxies receive only
// what the view has, and their sends must not block.
func (g *guardedStream) awaitPolicy() error {
	if g.row.Kind == access.KindXDS {
		return nil
	}
	return g.s.awaitPolicy(g.ctx)
}

func (s *Server) awaitPolicy(ctx context.Context) error {
	applied := s.cfg.Region.Freshness().Positions.Of(record.ShardSystem)
	if s.cfg.Views.View().At().Of(record.ShardSystem) >= applied {
		return nil
	}
	return s.cfg.Views.Wait(ctx, record.Positions{}.With(record.ShardSystem, applied))
}

// causeOf replaces the error of an aborted stream by the reason for the abort.
func (g *guardedStream) causeOf(err error) error {
	if cause := g.open.Err(); err != nil && cause != nil {
		return cause
	}
	return err
}
