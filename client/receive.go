package client

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// maxBatch limits the memory for messages that continue each other.
const maxBatch = 1 << 30

// maxSilence is how long a server can send nothing before the client leaves it. It is a variable
// so that tests can shorten it.
var maxSilence = 12 * time.Second

// receiver reads the messages of one Subscribe call.
type receiver struct {
	client *Client
	at     int
	ctx    context.Context
	cancel context.CancelCauseFunc
	stream grpc.ClientStream
	opened time.Time
	// heard is the time of the last message, relative to opened. It is 0 before the first one.
	heard    atomic.Int64
	watchdog *time.Timer
	targets  int
	message  pb.SubscribeResponse
}

// newReceiver prepares a call to the server with the index at, which has the time patience for its
// first message. The caller must call close.
func (c *Client) newReceiver(ctx context.Context, at int, patience time.Duration) *receiver {
	r := &receiver{client: c, at: at, opened: time.Now()}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	limit := maxSilence
	// The timer is not reset for each message. Instead, it checks the time of the last one.
	r.watchdog = time.AfterFunc(time.Hour, func() {
		heard := time.Duration(r.heard.Load())
		if left := heard + limit - time.Since(r.opened); heard > 0 && left > 0 && r.ctx.Err() == nil {
			r.watchdog.Reset(left)
			return
		}
		r.cancel(r.silent())
	})
	r.watchdog.Reset(patience)
	return r
}

func (r *receiver) server() string { return r.client.config.Servers[r.at] }

func (r *receiver) silent() error {
	return &fault.Error{Kind: fault.Unavailable, Message: r.server() + " is not responding", Hint: r.client.config.Hints.Unresponsive}
}

// stale reports whether the server that sent a message may have missed changes.
func stale(m *pb.SubscribeResponse) bool { return m.GetAgeMs() > uint64(maxAge.Milliseconds()) }

func (r *receiver) noLeader() error {
	return fault.New(fault.Unavailable, "%s has no contact with a leader", r.server())
}

func (r *receiver) behindCache() error {
	return fault.New(fault.Unavailable, "%s has no contact with a leader and is behind the cache file", r.server())
}

func (r *receiver) close() {
	r.cancel(nil)
	r.watchdog.Stop()
}

func (r *receiver) open(targets []*pb.SubscribeTarget, once bool) error {
	c := r.client
	ctx, _, err := c.authorize(r.ctx)
	if _, typed := fault.As(err); err != nil && !typed {
		return fault.Wrap(fault.Unauthenticated, err, "cannot get a token")
	} else if err != nil {
		return err
	}
	r.targets = len(targets)
	ctx, introduced := c.regions.introduce(ctx, r.at)
	s, err := c.conns[r.at].NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, pb.SubscriptionService_Subscribe_FullMethodName)
	if err != nil {
		return r.explain(err)
	}
	r.stream = &stream{ClientStream: s, client: c, at: r.at, introduced: introduced}
	request := &pb.SubscribeRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Targets: targets, Once: once}
	if err := r.stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) { // after EOF, RecvMsg has the error
		return r.explain(err)
	}
	return nil
}

// next returns the next complete message, including the updates of the messages that it continues.
// The result is valid until the next call.
func (r *receiver) next() (*pb.SubscribeResponse, error) {
	var earlier []*pb.TargetUpdate
	for m, size := &r.message, 0; ; {
		if err := r.stream.RecvMsg(m); err != nil {
			return nil, r.explain(err)
		}
		r.heard.Store(int64(max(1, time.Since(r.opened))))
		for _, u := range m.GetUpdates() {
			if int(u.GetTarget()) >= r.targets {
				return nil, fault.New(fault.Internal, "%s sent an update for a target that was not requested", r.server())
			}
			for _, e := range u.GetEntries() {
				size += len(e.GetName()) + len(e.GetValue())
			}
		}
		if size > maxBatch {
			return nil, fault.Oversized("", "the watched values", size, maxBatch)
		}
		if earlier != nil {
			m.Updates = append(earlier, m.GetUpdates()...)
		}
		if !m.GetMore() {
			return m, nil
		}
		earlier = m.GetUpdates()
	}
}

// confirmed returns the time at which the last message was known to be current.
func (r *receiver) confirmed() time.Time {
	return r.opened.Add(time.Duration(r.heard.Load()) - time.Duration(r.message.GetAgeMs())*time.Millisecond)
}

func (r *receiver) explain(err error) error {
	switch {
	case r.ctx.Err() != nil:
		return context.Cause(r.ctx)
	case errors.Is(err, io.EOF):
		return fault.New(fault.Unavailable, "%s closed the stream", r.server())
	}
	err = concise(r.client.convert(r.at, err, false))
	if e, ok := fault.As(err); ok && e.Hint == "" && e.Reason == fault.PlaintextRejected {
		return e.WithHint("use the gRPC port, which is 8502 by default, and set Config.TLS if the server requires TLS")
	}
	return err
}
