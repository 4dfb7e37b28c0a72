package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
)

// probeInterval is how often a client checks its own region while it uses another, and a server that
// has not yet responded to a federated call.
const probeInterval = time.Second

// ErrRegionChanged ends [Client.WatchFederated] when another region has to continue the watch.
var ErrRegionChanged = errors.New("the watch has to start again in another region")

var errHung = errors.New("the server does not respond")

// withRevisions marks a call whose revisions the client keeps apart by region.
func withRevisions(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, failover.RevisionsHeader, "true")
}

// first returns the server for the first attempt of a call.
func (c *Client) first(federated bool) int { return c.regions.first(int(c.current.Load()), federated) }

// after returns the server after one that failed, and makes it current unless a concurrent call has
// already left the failed server.
func (c *Client) after(failed int, federated bool) int {
	next := c.regions.after(failed, federated)
	if current := c.current.Load(); int(current) == failed || !federated && c.index() == failed {
		c.current.CompareAndSwap(current, int64(next))
	}
	return next
}

// answered records that a server has served a call.
func (c *Client) answered(at int, federated bool) {
	if current := c.current.Load(); federated && int(current) != at && c.regions.of(int(current)) != "" {
		c.current.CompareAndSwap(current, int64(at))
	}
	if c.regions.answered(at, federated) {
		c.hub.spawn(c.awaitReturn)
	}
}

// announce passes the region that has served a federated call to Config.OnRegion.
func (c *Client) announce(at int) {
	if c.config.OnRegion != nil {
		c.config.OnRegion(c.regions.of(at))
	}
}

// awaitReturn sends federated calls to the own region again once one of its servers has a leader.
func (c *Client) awaitReturn() {
	for ctx := c.hub.ctx; ctx.Err() == nil && c.regions.keepProbing(); {
		sleep(ctx, probeInterval, nil)
		for at := range c.conns {
			if c.regions.of(at) != "" {
				continue
			}
			if state, _ := c.health(ctx, at); state == grpc_health_v1.HealthCheckResponse_SERVING {
				c.current.Store(int64(at))
				c.regions.answered(at, true)
				break
			}
		}
	}
}

// health asks a server whether it is ready and has a leader.
func (c *Client) health(ctx context.Context, at int) (grpc_health_v1.HealthCheckResponse_ServingStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, max(leaderCheckTimeout, c.config.ConnectTimeout))
	defer cancel()
	r, err := grpc_health_v1.NewHealthClient(c.conns[at]).Check(ctx, &grpc_health_v1.HealthCheckRequest{
		Service: pb.ConfigService_ServiceDesc.ServiceName,
	})
	return r.GetStatus(), err
}

// unlessHung returns a context that ends with errHung if a server ignores a health check, and another
// one can take the call. A server that is only slow keeps it.
func (c *Client) unlessHung(ctx context.Context, at int, federated bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(probeInterval, func() {
		for ; ctx.Err() == nil; sleep(ctx, probeInterval, nil) {
			start := time.Now()
			_, err := c.health(ctx, at)
			hung := status.Code(err) == codes.DeadlineExceeded && time.Since(start) >= leaderCheckTimeout
			if hung && (federated && c.regions.maySpan() && c.findOtherRegion(ctx, at) || c.findOwnServer(ctx, at)) {
				cancel(errHung)
			}
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// findOwnServer reports whether a server of the own region has a leader, except for the one that hangs.
func (c *Client) findOwnServer(ctx context.Context, hung int) bool {
	for at := range c.conns {
		if at == hung || c.regions.of(at) != "" {
			continue
		}
		if state, _ := c.health(ctx, at); state == grpc_health_v1.HealthCheckResponse_SERVING {
			return true
		}
	}
	return false
}

// findOtherRegion reports whether a server is in another region. If none is known to be, it asks those
// that have not told yet, except for the one that hangs.
func (c *Client) findOtherRegion(ctx context.Context, hung int) bool {
	if c.regions.several() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var found atomic.Bool
	for at, conn := range c.conns {
		asking.Go(func() {
			if ctx, ask := c.regions.introduce(ctx, at); ask && at != hung {
				var trailer metadata.MD
				request := &pb.ListTenantsRequest{PageSize: 1, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL}}
				_, _ = pb.NewTenantServiceClient(conn).ListTenants(ctx, request, grpc.Trailer(&trailer)) // an error has the verdict too
				c.regions.note(at, trailer)
			}
			if c.regions.of(at) != "" {
				found.Store(true)
				cancel()
			}
		})
	}
	asking.Wait()
	return found.Load()
}

// unary is a call that Invoke sends to one server after another.
type unary struct {
	method         string
	request, reply any
	opts           []grpc.CallOption
	federated      bool
	// detour is set for a call that another member of a group may serve.
	detour *detour
	// patient is set once every server has been tried. The call then waits for a server that seems to hang.
	patient bool
}

// route makes one attempt, and returns its server. That is next, unless the call takes a detour.
func (c *Client) route(ctx context.Context, next int, u *unary) (int, error) {
	if u.detour == nil {
		return next, c.attempt(ctx, next, u)
	}
	w, write := u.request.(interface{ GetOptions() *pb.WriteOptions })
	repeatable := !write || w.GetOptions().GetRequestId() != "" || u.method == pb.LockService_AcquireLock_FullMethodName
	ctx, at, stop := u.detour.begin(ctx, next, repeatable)
	defer stop()
	err := c.attempt(ctx, at, u)
	if Temporary(err) {
		u.detour.survey(true)
	}
	return at, err
}

// attempt sends a call to one server.
func (c *Client) attempt(ctx context.Context, at int, u *unary) error {
	opts := u.opts
	w, write := u.request.(interface{ GetOptions() *pb.WriteOptions })
	// A write without a request ID could be applied by both servers.
	repeatable := write && w.GetOptions().GetRequestId() != "" || !write && (u.federated || u.detour != nil)
	if repeatable && !u.patient && len(c.conns) > 1 {
		var stop func()
		ctx, stop = c.unlessHung(ctx, at, u.federated)
		defer stop()
	}
	ctx, introduced := c.regions.introduce(ctx, at)
	if introduced {
		var trailer metadata.MD
		opts = append(slices.Clip(opts), grpc.Trailer(&trailer))
		defer func() { c.regions.note(at, trailer) }()
		if write && c.regions.recent(w.GetOptions().GetSeenRevision()) {
			ctx = withRevisions(ctx)
		}
	}
	invoke := c.senders[at].Invoke
	if c.config.NoBatch {
		invoke = c.conns[at].Invoke
	}
	switch err := invoke(ctx, u.method, u.request, u.reply, opts...); {
	case err == nil:
		return nil
	case !errors.Is(context.Cause(ctx), errHung) && !errors.Is(context.Cause(ctx), errRerouted):
		return c.convert(at, err, write)
	case write:
		return fault.New(fault.OutcomeUnknown, "%s stopped responding, so the write may have been applied", c.config.Servers[at])
	default:
		return &fault.Error{Kind: fault.Unavailable, Message: c.config.Servers[at] + " is not responding", Hint: c.config.Hints.Unresponsive}
	}
}

// withRefusal adds the reason why another region did not serve a call to the error of the own region, or to that of
// an attempt that timed out. A refused call is retried until its deadline, which can interrupt the last attempt.
func withRefusal(err, refusal error) error {
	e, ok := fault.As(err)
	r, refused := fault.As(refusal)
	if !ok || !refused || e.Message == r.Message || e.Kind != fault.Unavailable && e.Kind != fault.Deadline && e.Kind != fault.OutcomeUnknown {
		return err
	}
	both := *e
	both.Message += "; " + r.Message
	if e.Kind == fault.Unavailable {
		both.Hint = ""
	}
	return &both
}

// forwardWithoutAsking removes the wish to be told before a write is forwarded. After an unknown
// outcome, only the home can end the call.
func forwardWithoutAsking(ctx context.Context) context.Context {
	md, _ := metadata.FromOutgoingContext(ctx)
	if !slices.Contains(md.Get("x-forward"), "ask") {
		return ctx
	}
	md.Delete("x-forward")
	return metadata.NewOutgoingContext(ctx, md)
}

// WatchFederated is [Client.WatchOnce] for a watch that may fail over. *region names the region of
// the position in request, as Config.OnRegion does. If request has no position, *region is set.
//
// If the watch would have to continue in a different region, WatchFederated clears the position and
// returns [ErrRegionChanged]. Call it again, and read the current state once the watch is open.
func (c *Client) WatchFederated(
	ctx context.Context, request *pb.WatchRequest, region *string, opened func(header metadata.MD) error, handle func(*pb.WatchResponse) error,
) error {
	err := c.watch(withRevisions(ctx), request, region, opened, handle)
	if errors.Is(err, ErrRegionChanged) {
		request.FromRevision, request.FromIncarnation = 0, 0
	}
	return err
}

// enterRegion checks that a watch with a position has reached the region of that position. header is nil if
// the server has rejected the watch.
func (s *stream) enterRegion(request *pb.WatchRequest, region *string, header metadata.MD) error {
	c := s.client
	var err error
	if c.regions.note(s.at, header); header == nil {
		if err = s.fail(s.RecvMsg(&pb.WatchResponse{})); !fault.Is(err, fault.Compacted) && !fault.Is(err, fault.FutureRevision) {
			return err
		}
	}
	if s.detour == nil {
		c.answered(s.at, true)
	}
	c.announce(s.at)
	now := c.regions.of(s.at)
	if now != *region && request.GetFromRevision() != 0 {
		return ErrRegionChanged
	}
	*region = now
	return err
}
