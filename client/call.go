package client

import (
	"context"
	"crypto/rand"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/retry"
)

// unreachableRounds is how many times each server is tried when none accepts a connection.
const unreachableRounds = 3

// Invoke implements grpc.ClientConnInterface. It retries on the next server if the call was not
// executed or its outcome is unknown. It returns [ErrSealed] as soon as every server is either sealed
// or unreachable.
func (c *Client) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	_, write := request.(interface{ GetOptions() *pb.WriteOptions })
	ctx, _, err := c.authorize(ctx)
	if err != nil {
		return err
	}
	if c.config.NoForward {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-forward", "never")
	}
	backoff, start, report := retry.Backoff{}, time.Now(), c.config.OnRetry
	var unknown error  // of the first attempt that may have been applied
	var rejected error // the last error from a server, which is more useful than a connection error
	var sealed sealedServers
	for at, failures := c.index(), 1; ; failures++ {
		err := c.conns[at].Invoke(ctx, method, request, reply, opts...)
		if err == nil {
			c.accepted.Store(true)
			return nil
		}
		err = c.convert(at, err, write)
		if unknown == nil && fault.Is(err, fault.OutcomeUnknown) {
			unknown = err
		}
		if sealed.record(err) >= len(c.conns) {
			return finalError(sealed.err, unknown)
		}
		if e, ok := fault.As(err); ok && fromServer(e) {
			rejected = err
		} else if ok && e.Kind == fault.Unavailable && rejected != nil {
			err = rejected
		}
		if ctx.Err() != nil || !c.shouldRetry(err, failures) {
			return finalError(err, unknown)
		}
		if at = c.advance(at); failures%len(c.conns) != 0 {
			continue // pause only after all servers have failed
		}
		if !retry.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return finalError(err, unknown)
		}
		if rejected != nil && report != nil && time.Since(start) > retry.ReportAfter {
			report(rejected)
			report = nil
		}
	}
}

// shouldRetry reports whether a call is sent again after a number of failed attempts.
func (c *Client) shouldRetry(err error, failures int) bool {
	e, ok := fault.As(err)
	local := ok && !fromServer(e)
	switch {
	case local && e.Kind == fault.Unauthenticated:
		return failures < len(c.conns) // TLS may be misconfigured on only some servers
	case local && e.Kind == fault.Unavailable:
		return failures < unreachableRounds*len(c.conns)
	default:
		return fault.KindOf(err).Retryable() || fault.Is(err, fault.Sealed)
	}
}

// sealedServers detects that no server can decrypt secrets. That takes an operator to fix, so a call
// does not wait for it.
type sealedServers struct {
	// err is the last error of a sealed server.
	err error
	// streak counts the consecutive attempts on servers that were sealed or unreachable.
	streak int
}

// record adds a failed attempt. It returns the streak, or 0 if no server has been sealed.
func (s *sealedServers) record(err error) int {
	switch e, ok := fault.As(err); {
	case ok && e.Kind == fault.Sealed:
		s.err = err
		s.streak++
	case ok && !fromServer(e) && (e.Kind == fault.Unavailable || e.Kind == fault.Unauthenticated):
		s.streak++
	default:
		s.streak = 0
	}
	if s.err == nil {
		return 0
	}
	return s.streak
}

// finalError returns the error of the last attempt, unless an earlier attempt may have been
// applied. In that case, the outcome stays unknown unless the region has looked up the request ID:
// the other error kinds only describe the last attempt.
func finalError(err, unknown error) error {
	if unknown == nil {
		return err
	}
	switch fault.KindOf(err) {
	case fault.Invalid, fault.NotFound, fault.Exists, fault.Conflict, fault.Compacted, fault.FutureRevision, fault.TooLarge,
		fault.Exhausted, fault.IdempotencyExpired, fault.NotHome:
		return err
	default:
		return unknown
	}
}

// PrepareWrite fills in the options that make a write safe to retry, unless they are already set:
// a random RequestId, and SeenRevision, which it reads from a server. The region uses SeenRevision
// to detect a retry that arrives after the request ID has expired.
//
// Use new options for each write. To repeat a write whose outcome is unknown, send the same options
// again.
func (c *Client) PrepareWrite(ctx context.Context, options *pb.WriteOptions) error {
	if options.GetSeenRevision() == 0 {
		r, err := pb.NewTenantServiceClient(c).ListTenants(ctx, &pb.ListTenantsRequest{
			PageSize: 1, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL},
		})
		if err != nil && !fault.Is(err, fault.Denied) { // the write itself may be allowed
			return err
		}
		options.SeenRevision = r.GetHeader().GetRevision()
	}
	if options.GetRequestId() == "" {
		options.RequestId = rand.Text()
	}
	return nil
}
