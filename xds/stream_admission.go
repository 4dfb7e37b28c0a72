package xds

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// Connections closes the connections of clients that should go to another server, since a load balancer chooses one only for a
// new connection. Package api/connections implements it. The contexts are those of streams.
type Connections interface {
	Moved(ctx context.Context)
	TurnedAway(ctx context.Context)
	// Rejected counts the calls of proxies that found no room for their connection.
	Rejected() uint64
}

// turnAway counts and logs a stream that is rejected for lack of room, and returns the error.
func (st *stream) turnAway(err error) error {
	s := st.server
	s.stats.refused.Add(1)
	if fault.Is(err, fault.Unavailable) {
		return err // the server is stopping
	}
	s.stats.overloaded.Add(1)
	if s.cfg.Connections != nil {
		s.cfg.Connections.TurnedAway(st.grpc.Context())
	}
	s.overloadLog.Do(func() { s.log.Warn("xds: rejecting new streams", "reason", err) })
	st.quiet.Store(true)
	return err
}

// enter waits for the turn to open the session of a client. The turn lasts until endTurn.
func (st *stream) enter(c *client) (err error) {
	s := st.server
	if s.moved.returns(c) {
		return errMoved
	}
	if err := st.checkLeader(); err != nil {
		return err
	}
	st.asked.Store(true)
	if err := st.enroll(c); err != nil {
		return err
	}
	s.catchUp(st.grpc.Context()) // concurrent reads share one round trip to the leader
	if st.turn, err = s.admission.Enter(st.grpc.Context(), c.namespace.Tenant); fault.Is(err, fault.Busy) {
		return st.turnAway(err)
	}
	return cmp.Or(err, st.grpc.Context().Err())
}

// paceFirst waits for a turn before the first request of a type, whose response has all resources.
func (st *stream) paceFirst(typeURL string) (err error) {
	t, known := resources.TypeOf(typeURL)
	if !known || st.paced[t] {
		return nil
	}
	if st.paced[t] = true; st.turn == nil {
		st.turn, err = st.server.admission.Continue(st.grpc.Context())
	}
	return err
}

// endTurn gives back the turn that a request has needed, if any.
func (st *stream) endTurn() {
	if st.turn != nil {
		st.turn()
		st.turn = nil
	}
}

// ended handles the reason for which a stream has ended.
func (st *stream) ended(err error) {
	s := st.server
	switch {
	case errors.Is(err, errMoved):
		if st.session.Load() != nil {
			s.stats.moved.Add(1)
		}
		if s.cfg.Connections != nil {
			s.cfg.Connections.Moved(st.grpc.Context())
		}
	case errors.Is(err, errReturn) && !st.delta && s.cfg.Connections != nil: // a gRPC client would reuse its connection
		s.cfg.Connections.Moved(st.grpc.Context())
	case err != nil && !st.quiet.Load() && status.Code(toStatus(err)) != codes.Canceled:
		s.streamLog.write(s.log, slog.LevelInfo, "xds: stream closed", "client", st.name(), "address", st.address, "reason", err)
	}
}

// streamLog bounds the lines about single streams, since an event often concerns all of them.
type streamLog struct {
	limiter *rate.Limiter
	omitted atomic.Uint64
}

func newStreamLog() *streamLog {
	return &streamLog{limiter: rate.NewLimiter(rate.Every(time.Second), 20)}
}

func (l *streamLog) write(log *slog.Logger, level slog.Level, message string, args ...any) {
	if !l.limiter.Allow() {
		l.omitted.Add(1)
		return
	}
	if n := l.omitted.Swap(0); n > 0 {
		args = append(args, "omitted_lines", n)
	}
	log.Log(context.Background(), level, message, args...)
}

// streamCount returns the number of streams that count toward the limit.
func (s *Server) streamCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.streams)
}

// Ready reports whether the server has configuration to serve. It does not wait for the publisher.
func (s *Server) Ready() bool {
	select {
	case <-s.published:
		return s.synced()
	default:
		return false
	}
}

// Published returns a channel that is closed when Run has published the first view. Until then, streams are rejected.
func (s *Server) Published() <-chan struct{} { return s.published }

// configuring reports whether the server is publishing a change, or has streams that wait for their first responses.
func (s *Server) configuring() bool { return s.publishing.Load() || s.admission.Waiting() > 0 }
