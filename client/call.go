package client

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

// unreachableRounds is how many times each server is tried when none accepts a connection.
const unreachableRounds = 3

var errStays error = fault.New(fault.Unavailable, "this call cannot fail over to another region")

// Invoke implements grpc.ClientConnInterface. It retries on the next server if the call was not
// executed or its outcome is unknown. It returns [ErrSealed] as soon as every server is either sealed
// or unreachable.
func (c *Client) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	u := unary{method: method, request: request, reply: reply, opts: opts, detour: c.detourOf(method, request)}
	u.federated = u.detour == nil && failover.Allows(method, false)
	at, err := c.invoke(ctx, &u)
	if at >= 0 && u.federated {
		c.announce(at)
	} else if at >= 0 && u.detour != nil {
		u.detour.announce(at)
	}
	return err
}

// invoke returns the server that answered, with a result or a final error. It is -1 if none did.
func (c *Client) invoke(ctx context.Context, u *unary) (int, error) {
	ctx, _, err := c.authorize(ctx)
	if err != nil {
		return -1, err
	}
	if c.config.NoForward {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-forward", "never")
	}
	backoff, start, report := retry.Backoff{}, time.Now(), c.config.OnRetry
	var failed attempts
	for next, failures := c.first(u.federated), 1; ; failures++ {
		at, err := c.route(ctx, next, u)
		if err == nil {
			c.accepted.Store(true)
			if at == next {
				c.answered(at, u.federated)
			}
			return at, nil
		}
		if at != next {
			failed.refusal = nil
		} else if failures == 1 && !u.federated && c.regions.several() && !u.detour.survives() {
			failed.refusal = errStays
		}
		if err = failed.record(err); failed.unknown != nil && c.regions.active {
			ctx = forwardWithoutAsking(ctx)
		}
		// Before a pause or the end, find out whether another member of a group can take the call.
		sealed := failed.sealed.err != nil && failed.sealed.streak >= len(c.conns)
		stuck := sealed || Temporary(err) && (at != next || failures%len(c.conns) == 0)
		elsewhere := stuck && u.detour.await(ctx) && u.detour.server() != at
		if sealed && !elsewhere {
			return -1, failed.final(failed.sealed.err)
		}
		if errors.Is(failed.refusal, errStays) && u.detour.survives() {
			failed.refusal = nil
		}
		if ctx.Err() != nil || !elsewhere && !c.shouldRetry(err, failures) {
			return c.conclude(at, u, &failed, err)
		}
		if at == next {
			next = c.after(at, u.federated)
		}
		if elsewhere && failures <= len(c.conns) || failures%len(c.conns) != 0 {
			continue // pause only after all servers have failed
		}
		if u.patient = true; !retry.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return -1, failed.final(err)
		}
		if failed.rejected != nil && report != nil && time.Since(start) > retry.ReportAfter {
			report(failed.rejected)
			report = nil
		}
	}
}

// conclude returns the result of invoke after the last attempt has failed.
func (c *Client) conclude(at int, u *unary, failed *attempts, err error) (int, error) {
	if e, ok := fault.As(err); !ok || !fromServer(e) || Temporary(err) {
		return -1, failed.final(err)
	}
	if u.detour != nil && c.regions.of(at) != "" { // all members of a group know the same request IDs
		return at, failed.final(err)
	}
	if c.answered(at, u.federated); failed.unknown != nil && c.regions.of(at) != "" {
		return at, failed.unknown // another region may not know the request ID
	}
	return at, failed.final(err)
}

// attempts collects the errors of a call.
type attempts struct {
	// unknown is the error of the first attempt that may have been applied.
	unknown error
	// rejected is the last error from a server, which is more useful than a connection error.
	rejected error
	// refusal is the reason why another region does not serve the call, and last is the last other error.
	refusal, last error
	sealed        sealedServers
}

// record adds a failed attempt, and returns the error that stands for it. A server of another region that
// refuses the call counts as unreachable.
func (a *attempts) record(err error) error {
	refused := failover.Refused(err)
	if e, _ := fault.As(err); refused {
		a.refusal, err = err, fault.New(fault.Unavailable, "%s", e.Message)
	}
	err = withRejection(err, a.rejected)
	if a.unknown == nil && fault.Is(err, fault.OutcomeUnknown) {
		a.unknown = err
	}
	a.sealed.record(err)
	switch e, ok := fault.As(err); {
	case ok && fromServer(e):
		a.rejected = err
	case ok && e.Kind == fault.Unavailable && a.rejected != nil:
		err = a.rejected
	case refused && a.last != nil:
		err = a.last
	}
	a.last = err
	return err
}

// withRejection adds the reason why a server rejected an earlier attempt to the error of one that timed out.
// A call is retried until its deadline, so its last attempt often ends without an answer.
func withRejection(err, rejected error) error {
	e, ok := fault.As(err)
	r, wasRejected := fault.As(rejected)
	if !ok || !wasRejected || e.Kind != fault.Deadline && e.Kind != fault.OutcomeUnknown || r.Kind != fault.Unavailable && r.Kind != fault.Busy {
		return err
	}
	both := *e
	both.Message += "; an earlier attempt was rejected: " + r.Message
	return &both
}

func (a *attempts) final(err error) error { return withRefusal(finalError(err, a.unknown), a.refusal) }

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

// record adds a failed attempt.
func (s *sealedServers) record(err error) {
	switch e, ok := fault.As(err); {
	case ok && e.Kind == fault.Sealed:
		s.err = err
		s.streak++
	case ok && !fromServer(e) && (e.Kind == fault.Unavailable || e.Kind == fault.Unauthenticated):
		s.streak++
	default:
		s.streak = 0
	}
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
// a unique RequestId, and SeenRevision, which it reads from a server. The region uses SeenRevision
// to detect a retry that arrives after the request ID has expired. It stays 0 while the client
// uses another region than its own. Concurrent writes share a recent revision.
//
// Use new options for each write. To repeat a write whose outcome is unknown, send the same options
// again.
func (c *Client) PrepareWrite(ctx context.Context, options *pb.WriteOptions) error {
	if options.GetSeenRevision() == 0 {
		revision, err := c.seenRevision(ctx)
		if err != nil {
			return err
		}
		options.SeenRevision = revision
	}
	if options.GetRequestId() == "" {
		options.RequestId = newRequestID(time.Now())
	}
	return nil
}

// newRequestID returns 26 base32 digits: the time in milliseconds, and 90 random bits. Every replica
// looks up and stores each ID, which costs less if the IDs of the same second share a prefix.
func newRequestID(now time.Time) string {
	const digits, timeDigits = "234567ABCDEFGHIJKLMNOPQRSTUVWXYZ", 8
	var id [26]byte
	_, _ = rand.Read(id[timeDigits:]) // never fails
	for i := range id {
		if i < timeDigits {
			id[i] = byte(now.UnixMilli() >> (5 * (timeDigits - 1 - i)))
		}
		id[i] = digits[id[i]%32]
	}
	return string(id[:])
}
