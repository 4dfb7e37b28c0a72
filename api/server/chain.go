package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/etcd"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/stack"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// chain runs the steps of every call in every protocol: recover, request ID, log, metrics and audit, authenticate,
// authorize, quota, and then handle. It is one function and not a stack of interceptors, because each of those would
// allocate closures for every call. If the call fails, describe can set its target for the audit log.
func (s *Server) chain(ctx context.Context, c *call, describe func(admitted bool), handle func(context.Context) error) (err error) {
	if c.row.spare {
		if err := s.connections.AdmitSpareCall(ctx); err != nil {
			return c.row.toGRPC(err, "")
		}
	} else if c.row.proxy {
		counted, err := s.connections.BeginProxyCall(ctx, c.row.discovery)
		if err != nil {
			return c.row.toGRPC(err, "")
		}
		defer counted.End()
	}
	c.takeRequestID(ctx)
	ctx, span := s.startSpan(ctx, c)
	admitted := false
	defer func() {
		if p := recover(); p != nil {
			err = s.recovered(c, p)
		}
		if errors.Is(err, errDeferred) {
			return // batchedCall.resume finishes the call
		}
		if err != nil {
			describe(admitted)
		}
		err = s.finish(ctx, c, span, err)
	}()
	if err := s.admit(ctx, c); err != nil {
		return err
	}
	admitted, ctx = true, core.WithCall(ctx, &c.shared)
	return handle(ctx)
}

// serveUnary serves a unary call over gRPC or HTTP. A call without a deadline gets none here: the region bounds a
// write in the log, and the reads that wait bound themselves.
func (s *Server) serveUnary(ctx context.Context, u *unaryMethod, decode func(*envelope) error, h *httpCall) (any, error) {
	return s.serveCall(ctx, u, newCall(u.row, h), decode)
}

func (s *Server) serveCall(ctx context.Context, u *unaryMethod, c *call, decode func(*envelope) error) (resp any, err error) {
	describe := func(admitted bool) {
		if !admitted {
			c.audited.target = decodeTarget(ctx, u, decode)
		}
	}
	err = s.chain(ctx, c, describe, func(ctx context.Context) (err error) {
		if resp, err = u.handle(ctx, s, c, decode); !errors.Is(err, errDeferred) {
			resp, err = u.conclude(ctx, s, c, resp, err)
		}
		return err
	})
	return resp, err
}

// handle decodes and validates an admitted call, and runs its handler unless the call belongs elsewhere.
func (u *unaryMethod) handle(ctx context.Context, s *Server, c *call, decode func(*envelope) error) (any, error) {
	if c.RequestID != "" && c.http == nil {
		// Back comes what the client brought: a header costs a call of some microseconds more at both ends, and an id
		// that was minted here matters when the call failed, where the error carries it. It fails only outside a gRPC
		// call: the HTTP side sets the header itself.
		_ = grpc.SetHeader(ctx, metadata.MD{requestIDHeader: []string{c.RequestID}})
	}
	if s.cfg.Homes != nil && c.row.Class == core.ClassWrite && !c.row.etcd {
		c.before = s.cfg.Views.View()
	}
	c.rejoining = s.rejoining(ctx)
	return u.call(u.impl, ctx, func(req any) error {
		c.in.msg, c.shared.Request = req, req
		if err := decode(&c.in); err != nil {
			return err
		}
		if err := s.check(c.row, &c.in); err != nil {
			return err
		}
		if err := c.visit.CheckRequest(req); err != nil {
			return err
		}
		if err := s.reserveAudit(ctx, c); err != nil {
			return err
		}
		if c.row.etcd { // keys never leave their region
			return nil
		}
		if err := core.CheckPreviousDeletion(ctx, req); err != nil {
			return err
		}
		c.shared.DigestRequest()
		if c.namespace, c.routed = s.route(c.row, req); c.routed && (c.shared.Visitor != nil || s.core.Reads.InGroup(c.namespace)) {
			return errElsewhere
		}
		var err error
		c.tried, err = s.core.Forwards.Elsewhere(ctx, c.shared)
		return err
	}, nil)
}

// conclude turns what the handler has returned into the result of the call.
func (u *unaryMethod) conclude(ctx context.Context, s *Server, c *call, resp any, err error) (any, error) {
	if d := c.shared.Defer; d != nil && errors.Is(err, record.ErrHeld) { // the handler runs again, and waits for its write
		d.Detach()
	}
	c.shared.Defer = nil
	resp, err = u.complete(ctx, s, c, resp, err)
	if c.rejoining && !s.listsOwnInstances(c.shared.Request) {
		err = withheldWhileRejoining(c.row, err)
	}
	if c.before != nil {
		err = s.core.Writes.ReportOutage(&c.shared, c.before, resp, err)
	}
	if err == nil {
		c.audited.response = resp
		c.visit.MarkResponse(resp)
	}
	return resp, err
}

// complete repeats or forwards a call that belongs elsewhere, and adds what all responses have.
func (u *unaryMethod) complete(ctx context.Context, s *Server, c *call, resp any, err error) (any, error) {
	if errors.Is(err, record.ErrHeld) || s.missedMove(s, c, err) {
		resp, err = u.inItsStore(ctx, s, c)
	}
	if err == nil && c.row.revokes {
		s.endDependents(ctx, resp)
	}
	if c.tried != nil {
		err = s.core.Forwards.Confirm(c.tried, err)
	}
	if err != nil && s.cfg.Homes != nil && !c.row.etcd {
		if resp, err = s.core.Forwards.Redirect(ctx, c.shared, c.tried, err); fault.Is(err, fault.NotHome) {
			resp, err = s.core.Forwards.FollowMove(ctx, c.shared, err, func() (any, error) { return u.repeat(ctx, c) })
		}
		if err == nil {
			s.native.WarnForGroup(ctx, c.shared.Caller, resp)
		}
	}
	if err == nil && c.row.Verb == access.VerbReveal {
		if err := s.auditReveal(ctx, c, resp); err != nil {
			return nil, err
		}
	}
	if err == nil && c.http == nil {
		protectGRPCSecret(ctx, resp)
	}
	if err == nil {
		core.WarnOfOverrides(s.cfg.Views.View(), &c.shared, resp)
	}
	if err == nil && c.row.Class == core.ClassWrite {
		if answer, ok := resp.(interface{ GetHeader() *pb.WriteHeader }); ok {
			s.core.Writes.Stamp(answer.GetHeader(), c.row.Kind)
		}
	}
	return resp, err
}

// repeat runs the handler again with the request that handle has decoded and checked.
func (u *unaryMethod) repeat(ctx context.Context, c *call) (any, error) {
	return u.call(u.impl, ctx, func(req any) error {
		proto.Merge(req.(proto.Message), c.shared.Request.(proto.Message))
		return nil
	}, nil)
}

// admit authenticates and authorizes a call and charges its quota, before the request is decoded.
func (s *Server) admit(ctx context.Context, c *call) error {
	if err := s.awaitOpen(ctx, c.row); err != nil {
		return err
	}
	if c.uses(protocolConsul) && !c.row.Public {
		// The view is empty until the server is ready, and clients would take that for the loss of all their services.
		if waits := s.notReady(); len(waits) > 0 {
			return fault.New(fault.Unavailable, "this server is starting: %s", strings.Join(waits, ", "))
		}
	}
	if err := cmp.Or(s.authenticate(ctx, c), c.beginVisit(ctx, s.visitors)); err != nil {
		return s.explainLostCredential(c, err)
	}
	if h := c.http; c.uses(protocolVault) {
		if h.charged {
			return withAlternatives(s.core.AdmitFurther(&c.Caller, &c.row.Rule), &c.Caller, &c.row.Rule)
		}
		h.charged = true
	}
	return withAlternatives(s.core.Admit(&c.Caller, &c.row.Rule), &c.Caller, &c.row.Rule)
}

// authenticate sets the principal of a call, unless its method is public.
func (s *Server) authenticate(ctx context.Context, c *call) error {
	switch {
	case c.row.Public:
	case c.http != nil && c.http.unauthenticated != nil:
		return c.http.unauthenticated
	case c.row.etcd:
		p, selected, err := s.etcdCaller(ctx)
		if err != nil {
			return err
		}
		if c.Principal, c.Selected = p, selected; c.http != nil {
			c.http.identified = true
		}
	case c.Forwarded():
		c.Principal = *c.http.forwarded
	case c.http != nil && c.http.delegated != nil:
		c.Principal = *c.http.delegated
	default:
		p, err := s.principalFor(ctx, c.row)
		if err != nil {
			return err
		}
		c.Principal = p
	}
	return nil
}

// check validates a received request: its size, its encoding, and the rules of its message.
func (s *Server) check(r *row, in *envelope) error {
	if in.size > r.MaxBytes {
		return s.oversized(r, in)
	}
	if in.err != nil {
		return fault.Wrap(fault.Invalid, in.err, "cannot decode the request: %v", in.err).
			WithHint("strings must be valid UTF-8, and the message type must match the method")
	}
	msg, ok := in.msg.(proto.Message)
	if !ok || r.etcd { // etcd's messages have no rules, and its clients may store anything
		return nil
	}
	if r.Class == core.ClassWrite && !r.Public {
		if err := cmp.Or(authn.CheckWrite(msg), core.RejectOverrides(msg)); err != nil {
			return err
		}
	}
	return s.validate(msg)
}

// oversized names what is too large in a request, where one part alone is.
func (s *Server) oversized(r *row, in *envelope) error {
	if msg, ok := in.msg.(proto.Message); ok && in.err == nil && !r.etcd {
		if err := s.validate(msg); fault.Is(err, fault.TooLarge) {
			return err
		}
	}
	what := "a request of this type"
	if _, ok := in.msg.(*pb.TxnRequest); ok {
		what = "a transaction"
	}
	return fault.Oversized("", what, in.size, r.MaxBytes)
}

// finish logs, counts and converts the end of a call.
func (s *Server) finish(ctx context.Context, c *call, span trace.Span, err error) error {
	s.auditCall(ctx, c, err)
	s.awaitAudit(c)
	elapsed := time.Since(c.Began)
	if err == nil {
		s.metrics.record(ctx, c.row, nil, elapsed)
		if s.log.Enabled(ctx, c.row.Level) {
			s.logCall(ctx, c, c.row.Level, elapsed, nil)
		}
		if span != nil {
			span.End()
		}
		return nil
	}
	if c.row.etcd {
		s.etcd.api.Failed(&c.Caller, err)
	}
	kind := kindOf(err)
	s.metrics.record(ctx, c.row, &kind, elapsed)
	if level := levelOf(kind); s.log.Enabled(ctx, level) {
		s.logCall(ctx, c, level, elapsed, err)
	}
	if span != nil {
		span.SetStatus(codes.Error, kind.String())
		span.End()
	}
	if c.uses(protocolConsul) { // it has no gRPC form
		return err
	}
	return c.row.toGRPC(c.visit.Explain(err), c.ID())
}

// toGRPC converts an error for the clients of a method.
func (r *row) toGRPC(err error, requestID string) error {
	if r.etcd && r.stream {
		return etcd.StreamToGRPC(err)
	}
	if r.etcd {
		return etcd.ToGRPC(err)
	}
	return status.ToGRPCWithID(err, requestID)
}

// kindOf finds the kind of what a handler returned: a fault, or the status of a foreign service (xDS, reflection).
func kindOf(err error) fault.Kind {
	return status.Public(err).Kind
}

// levelOf says how loud a failure is: what is the server's fault is an error, what an operator may want to see a
// warning, and a caller's mistake or departure is for debugging.
func levelOf(kind fault.Kind) slog.Level {
	switch kind {
	case fault.Internal, fault.Corrupt:
		return slog.LevelError
	case fault.Unauthenticated, fault.Denied, fault.Exhausted, fault.OutcomeUnknown, fault.SlowConsumer:
		return slog.LevelWarn
	default:
		return slog.LevelDebug
	}
}

func (s *Server) logCall(ctx context.Context, c *call, level slog.Level, elapsed time.Duration, err error) {
	attrs := []slog.Attr{
		slog.String("method", c.row.fullName), slog.String("principal", c.Principal.Name),
		slog.String("request_id", c.ID()), slog.Duration("elapsed", elapsed),
	}
	if err != nil {
		// The whole text, cause included: the log is where causes belong.
		attrs = append(attrs, slog.String("kind", kindOf(err).String()), slog.String("error", err.Error()))
	}
	s.log.LogAttrs(ctx, level, "call", attrs...)
}

// recovered turns a panic into an internal error. The stack goes to the log alone.
func (s *Server) recovered(c *call, p any) error {
	s.log.Error("a handler panicked", "method", c.row.fullName, "request_id", c.ID(), "panic", p, "stack", string(debug.Stack()))
	return fault.New(fault.Internal, "internal error").WithHint("search the server log for the request ID to find the cause")
}

// serveStream serves a stream. Its deadline is that of each single send.
func (s *Server) serveStream(r *row, stream grpc.ServerStream, h *httpCall, handler func(grpc.ServerStream) error) error {
	stack.Reserve()
	c, version := newCall(r, h), s.openStreams.Version()
	return s.chain(stream.Context(), c, func(bool) {}, func(ctx context.Context) error {
		if err := s.auditStream(ctx, c); err != nil {
			return err
		}
		return s.runStream(ctx, c, version, stream, c.visit.Wrap(handler))
	})
}

// checkedStream gives the handler the call's context and checks what the client sends.
type checkedStream struct {
	grpc.ServerStream
	ctx context.Context
	s   *Server
	row *row
}

func (c *checkedStream) Context() context.Context { return c.ctx }

func (c *checkedStream) RecvMsg(m any) error {
	in := envelope{msg: m}
	if err := c.ServerStream.RecvMsg(&in); err != nil {
		return err
	}
	return c.s.check(c.row, &in)
}
