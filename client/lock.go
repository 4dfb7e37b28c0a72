package client

import (
	"context"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// ErrLocked matches the error of [Client.TryAcquire] for a lock that others hold. Its kind is conflict.
var ErrLocked = errors.New("it is held by others")

const (
	// lockPoll is how long one call waits for a lock. It bounds the delay that a frozen server causes.
	lockPoll   = 5 * time.Second
	maxPermits = 1000
)

// A LockOption changes a request for a lock.
type LockOption func(*claim)

// LockTTL sets the TTL of the lock's lease, for which a holder that crashes blocks the others. The
// default is 15 s.
func LockTTL(d time.Duration) LockOption { return func(c *claim) { c.ttl = d } }

// Permits makes the lock a semaphore for n holders, from 1 to 1,000. All contenders must use the same n.
func Permits(n int) LockOption { return func(c *claim) { c.permits = n } }

// LockValue sets a value of at most 2,048 bytes that others see with the contender.
func LockValue(value []byte) LockOption { return func(c *claim) { c.value = value } }

// OnWait sets a function that receives the state of the lock when the wait begins, and every few
// seconds after that. It runs on the goroutine that waits.
func OnWait(f func(*pb.Lock)) LockOption { return func(c *claim) { c.onWait = f } }

// claim is a request for a lock.
type claim struct {
	name    string
	ttl     time.Duration
	permits int
	value   []byte
	onWait  func(*pb.Lock)
	wait    bool
}

// A Lock is a lock, or a permit of a semaphore, that the program has acquired. Each has a lease of its
// own, so goroutines exclude each other as processes do, and a lock is not reentrant. It is safe for
// concurrent use.
type Lock struct {
	lease *Lease
	name  string
	token uint64
}

// Acquire waits for a lock, in the order of the requests, until ctx ends. It then leaves the queue.
// It keeps its position when a server fails, and joins the queue again if it loses its lease. Once
// Acquire has returned, ctx has no effect on the lock.
func (c *Client) Acquire(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	return c.lock(ctx, &claim{name: name, wait: true}, opts)
}

// TryAcquire is [Client.Acquire] without waiting. It returns [ErrLocked] if the lock is not available.
func (c *Client) TryAcquire(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	return c.lock(ctx, &claim{name: name}, opts)
}

func (c *Client) lock(ctx context.Context, cl *claim, opts []LockOption) (*Lock, error) {
	cl.ttl, cl.permits = defaultTTL, 1
	for _, opt := range opts {
		opt(cl)
	}
	if cl.permits < 1 || cl.permits > maxPermits {
		return nil, fault.Field("Permits", "must be between 1 and %d", maxPermits)
	}
	if !utf8.ValidString(cl.name) {
		return nil, fault.New(fault.Invalid, "the name of a lock must be valid UTF-8")
	}
	for first := true; ; first = false {
		lease, err := c.Grant(ctx, cl.ttl)
		again := !first && (Temporary(err) || errors.Is(err, ErrLost))
		if err == nil {
			var l *Lock
			if l, err = c.contend(ctx, cl, lease); err == nil {
				return l, nil
			}
			again = cl.wait && (errors.Is(err, ErrLost) || fault.Is(err, fault.NotFound))
			// Unlike a release, this also stops a request that is still on its way.
			cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*maxPatience)
			if err := lease.Revoke(cleanup); err != nil && c.hub.ctx.Err() == nil {
				c.hub.report(fault.Wrap(fault.KindOf(err), err, "lease %x stays in the queue of lock %q until it expires", lease.id, cl.name))
			}
			cancel()
		}
		if ctx.Err() != nil && (lease != nil || !first) {
			return nil, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "stopped waiting for lock %q", cl.name)
		}
		if !again {
			return nil, err
		}
	}
}

// contend queues a lease for a lock, and waits until it holds the lock or has ended.
func (c *Client) contend(ctx context.Context, cl *claim, lease *Lease) (*Lock, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(lease.ctx, cancel)()
	request := &pb.AcquireLockRequest{
		Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: cl.name, Lease: lease.id,
		Limit: uint32(cl.permits), Value: cl.value, StayQueued: true,
	}
	for {
		var r *pb.AcquireLockResponse
		err := c.persist(ctx, request.GetWait().AsDuration()+maxPatience, func(ctx context.Context) (err error) {
			r, err = pb.NewLockServiceClient(c).AcquireLock(ctx, request)
			return err
		})
		switch {
		case lease.Err() != nil:
			return nil, lease.Err()
		case err != nil:
			return nil, err
		case r.GetAcquired():
			l := &Lock{lease: lease, name: cl.name, token: r.GetToken()}
			if !c.hub.spawn(l.monitor) {
				return nil, errClosed
			}
			return l, nil
		case !cl.wait:
			return nil, fault.Wrap(fault.Conflict, ErrLocked, "cannot acquire lock %q", cl.name)
		case cl.onWait != nil:
			cl.onWait(r.GetLock())
		}
		request.Wait = durationpb.New(lockPoll)
	}
}

// monitor ends the lease when the region no longer lists it as a holder, or refuses to tell.
func (l *Lock) monitor() {
	err := l.lease.client.followLock(l.lease.ctx, l.name, func(state *pb.Lock) bool {
		return slices.ContainsFunc(state.GetHolders(), func(h *pb.Contender) bool { return h.GetToken() == l.token })
	})
	if err == nil {
		err = errors.New("its key was deleted or overwritten, or its lease has ended")
	}
	if l.lease.client.hub.ctx.Err() == nil {
		l.lease.end(fault.Wrap(fault.NotFound, lostError{err}, "lock %q was lost", l.name))
	}
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.name }

// Token returns the fencing token, which is higher for each later holder.
func (l *Lock) Token() uint64 { return l.token }

// Fence returns [Fence] for this holder.
func (l *Lock) Fence() WriteOption { return Fence(l.name, l.token) }

// Lease returns the lease of the lock. Keys that are attached to it are deleted with the release.
func (l *Lock) Lease() *Lease { return l.lease }

// Context returns a context that is canceled when the lock is released or lost: when its key is
// deleted, when its lease is revoked, or before the lease can expire.
func (l *Lock) Context() context.Context { return l.lease.ctx }

// Done is Context().Done().
func (l *Lock) Done() <-chan struct{} { return l.lease.Done() }

// Err returns nil while the lock is held. See [Lease.Err].
func (l *Lock) Err() error { return l.lease.Err() }

// Release releases the lock by revoking its lease. See [Lease.Revoke].
func (l *Lock) Release(ctx context.Context) error { return l.lease.Revoke(ctx) }
