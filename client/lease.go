package client

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// ErrLost matches the error of a lease or a lock that the program can no longer rely on.
var ErrLost = errors.New("lost")

// minPatience is the shortest time that a server has to respond to a keep-alive.
const minPatience = 250 * time.Millisecond

// A Lease is renewed in the background until it is revoked or lost, or its client is closed. When it
// ends, the region deletes its keys. It is safe for concurrent use.
type Lease struct {
	client *Client
	id     int64
	ttl    time.Duration
	ctx    context.Context
	end    context.CancelCauseFunc

	mu sync.Mutex
	// renewed is when the last acknowledged keep-alive was sent.
	renewed time.Time
	// failure is the error of the latest keep-alive, if it failed.
	failure error
	revoked bool
}

// Grant creates a lease with a TTL of at least 1 s, and keeps it alive. ctx only limits the creation.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (*Lease, error) {
	if c.hub.ctx.Err() != nil {
		return nil, errClosed
	}
	if ttl < time.Second {
		return nil, fault.Field("TTL", "must be at least 1s")
	}
	l := &Lease{client: c, id: 1 + rand.Int64N(math.MaxInt64), ttl: ttl, renewed: time.Now()}
	if err := l.grant(ctx); err != nil {
		return nil, err
	}
	l.ctx, l.end = context.WithCancelCause(context.Background())
	c.leases.Store(l, nil)
	if !c.hub.spawn(l.run) {
		l.end(errClosed)
		return nil, errClosed
	}
	return l, nil
}

func (l *Lease) grant(ctx context.Context) error {
	c := l.client
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	err := c.persist(ctx, maxPatience, func(ctx context.Context) error {
		_, err := pb.NewLeaseServiceClient(c).GrantLease(ctx, &pb.GrantLeaseRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Id: l.id, Ttl: durationpb.New(l.ttl),
		})
		return err
	})
	if err != nil && !fault.Is(err, fault.Exists) { // the ID is random, so an earlier attempt created it
		return err
	}
	if time.Since(l.renewed) > l.ttl/3 {
		return l.renew(ctx)
	}
	return nil
}

// ID returns the ID of the lease. The CLI shows it in hex.
func (l *Lease) ID() int64 { return l.id }

// Context returns a context that is canceled when the lease is revoked or lost. Without an acknowledged
// keep-alive, that happens a tenth of the TTL before [Lease.Expiry]. Its cause is [Lease.Err].
func (l *Lease) Context() context.Context { return l.ctx }

// Done is Context().Done().
func (l *Lease) Done() <-chan struct{} { return l.ctx.Done() }

// Err returns nil while the lease is alive. Afterwards, it matches [ErrLost], or [ErrClosed] if the
// program ended the lease. It reads the clock, so it is also correct right after a pause of the process.
func (l *Lease) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() == nil && time.Since(l.renewed) >= l.ttl-l.ttl/10 {
		l.end(fault.Wrap(fault.Unavailable, lostError{l.failure}, "lease %x was not renewed in time", l.id))
	}
	return context.Cause(l.ctx)
}

// Expiry returns the earliest time at which the region can expire the lease.
func (l *Lease) Expiry() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renewed.Add(l.ttl)
}

// lostError is ErrLost with an optional reason.
type lostError struct{ reason error }

func (e lostError) Is(target error) bool { return target == ErrLost }

func (e lostError) Error() string {
	if e.reason == nil {
		return "no server responded"
	}
	return e.reason.Error()
}

func (l *Lease) run() {
	defer l.client.leases.Delete(l)
	defer context.AfterFunc(l.client.hub.ctx, func() { l.end(errClosed) })()
	var reported error
	for {
		sleep(l.ctx, time.Until(l.Expiry().Add(l.ttl/3-l.ttl)), nil)
		if l.Err() != nil {
			break
		}
		deadline := l.Expiry().Add(-l.ttl / 10)
		// The timer does not depend on the call, which may be blocked in the token source.
		timer := time.AfterFunc(time.Until(deadline), func() { _ = l.Err() })
		err := l.renew(l.ctx)
		if errors.Is(err, ErrLost) {
			l.end(err)
		} else if err != nil && l.ctx.Err() == nil {
			if !sameError(err, reported) {
				l.client.hub.report(fault.Wrap(fault.KindOf(err), err, "cannot renew lease %x", l.id))
			}
			sleep(l.ctx, min(l.ttl/10, time.Second), nil)
		}
		timer.Stop()
		reported = err
	}
	if err := l.Err(); errors.Is(err, ErrLost) {
		l.client.hub.report(err)
	}
}

func (l *Lease) renew(ctx context.Context) error {
	c := l.client
	return c.persist(ctx, min(max(l.ttl/8, minPatience), maxPatience), func(attempt context.Context) error {
		sent := time.Now()
		r, err := pb.NewLeaseServiceClient(c).KeepAliveLeases(attempt, &pb.KeepAliveLeasesRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Ids: []int64{l.id},
		})
		if len(r.GetEnded()) > 0 {
			return fault.Wrap(fault.NotFound, lostError{errors.New("it has expired or was revoked")}, "lease %x has ended", l.id)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.failure = concise(err); err == nil {
			l.renewed = sent
		}
		return err
	})
}

// Revoke ends the lease and deletes its keys. A lease that has already ended is not an error. If Revoke
// fails, it can be called again, and the lease expires after its TTL.
func (l *Lease) Revoke(ctx context.Context) error {
	l.end(fault.New(fault.Closed, "lease %x was revoked by the program", l.id))
	l.mu.Lock()
	revoked := l.revoked
	l.mu.Unlock()
	if revoked {
		return nil
	}
	c := l.client
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	err := c.persist(ctx, maxPatience, func(ctx context.Context) error {
		_, err := pb.NewLeaseServiceClient(c).RevokeLease(ctx, &pb.RevokeLeaseRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Id: l.id})
		return err
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revoked = true
	return nil
}

// closeLeases revokes all leases within one Config.Timeout.
func (c *Client) closeLeases() error {
	var mu sync.Mutex
	var errs []error
	var closing sync.WaitGroup
	for l := range c.leases.Range {
		closing.Go(func() {
			err := l.(*Lease).Revoke(context.Background())
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	closing.Wait()
	return errors.Join(errs...)
}
