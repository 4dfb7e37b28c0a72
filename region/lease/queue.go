package lease

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

const (
	// MaxBatch bounds the leases of one call.
	MaxBatch = 10_000
	// maxWaiting is the room for keep-alives that wait for the leader on one node. A tenant can use half of
	// what the others have left, and at least minShare.
	maxWaiting = 400_000
	minShare   = 1000
	// announceAfter is how long a keep-alive waits behind others before the leader is told of it.
	announceAfter = 50 * time.Millisecond
)

// Renewal is the keep-alives of one caller, on their way to the leader.
type Renewal struct {
	ctx    context.Context
	began  time.Time
	leases []record.LeaseKey
	lives  []Life
	err    error
	done   chan struct{}
}

// Done returns a channel that is closed once there is a result. That may never happen after the context
// of the renewal has ended.
func (r *Renewal) Done() <-chan struct{} { return r.done }

// Wait returns the life of each lease.
func (r *Renewal) Wait() ([]Life, error) {
	if !lifecycle.Await(r.ctx, r.done) {
		return nil, r.ctx.Err()
	}
	return r.lives, r.err
}

// KeepAlive renews leases of one tenant. Each lease that still exists lives for at least its TTL from the
// time of the call. Concurrent calls share one message to the leader.
func (k *Keeper) KeepAlive(ctx context.Context, leases []record.LeaseKey) ([]Life, error) {
	r, err := k.Renew(ctx, leases)
	if err != nil {
		return nil, err
	}
	return r.Wait()
}

// Renew starts a KeepAlive, and does not wait for it.
func (k *Keeper) Renew(ctx context.Context, leases []record.LeaseKey) (*Renewal, error) {
	if len(leases) > MaxBatch {
		return nil, fault.New(fault.TooLarge, "a request renews %d leases; the limit is %d", len(leases), MaxBatch)
	}
	r := &Renewal{ctx: ctx, began: time.Now(), leases: leases, done: make(chan struct{})}
	if len(leases) == 0 {
		close(r.done)
		return r, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	tenant := leases[0].Tenant
	own := k.waitingOf[tenant]
	if own+len(leases) > max((maxWaiting-(k.waiting-own))/2, minShare) {
		return nil, fault.New(fault.Busy, "too many keep-alives of the tenant are waiting for the leader").WithRetryAfter(retryPause)
	}
	k.queued = append(k.queued, r)
	k.count(tenant, len(leases))
	switch {
	case !k.sending:
		k.sending = true
		go k.send(context.WithoutCancel(ctx))
	case !k.announcing:
		k.announcing = true
		go k.announce(context.WithoutCancel(ctx))
	}
	return r, nil
}

// count adds to the leases that are queued. The caller holds mu.
func (k *Keeper) count(tenant uint32, leases int) {
	k.waiting += leases
	if k.waitingOf[tenant] += leases; k.waitingOf[tenant] == 0 {
		delete(k.waitingOf, tenant)
	}
}

// send delivers queued keep-alives until there are none.
func (k *Keeper) send(ctx context.Context) {
	for {
		batch, leases := k.take()
		if len(batch) == 0 {
			return
		}
		lives, err := k.ask(ctx, askRenew, leases)
		for _, r := range batch {
			if r.err = err; err == nil {
				r.lives, lives = lives[:len(r.leases):len(r.leases)], lives[len(r.leases):]
			}
			close(r.done)
		}
	}
}

// take removes the next batch from the queue. It drops the renewals whose callers have left.
func (k *Keeper) take() (batch []*Renewal, leases []record.LeaseKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.queued) > 0 && len(leases)+len(k.queued[0].leases) <= MaxBatch {
		r := k.queued[0]
		k.queued[0], k.queued, k.announced = nil, k.queued[1:], max(k.announced-1, 0)
		k.count(r.leases[0].Tenant, -len(r.leases))
		if r.ctx.Err() == nil {
			batch, leases = append(batch, r), append(leases, r.leases...)
		}
	}
	k.sending = len(batch) > 0
	return batch, leases
}

// announce tells the leader of the keep-alives that wait behind a slow batch, so that their leases do not
// expire meanwhile. The leader responds to that without waiting for anything.
func (k *Keeper) announce(ctx context.Context) {
	for {
		leases, wait := k.unannounced()
		switch {
		case len(leases) > 0:
			_, _ = k.ask(ctx, askAnnounce, leases) // send reports a leader that does not answer
		case wait > 0:
			time.Sleep(wait)
		default:
			return
		}
	}
}

// unannounced returns the next leases to announce, or else the time until there may be some.
func (k *Keeper) unannounced() (leases []record.LeaseKey, wait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.announcing = k.announced < len(k.queued); !k.announcing {
		return nil, 0
	}
	if wait = announceAfter - time.Since(k.queued[k.announced].began); wait > 0 {
		return nil, wait
	}
	for ; k.announced < len(k.queued) && len(leases)+len(k.queued[k.announced].leases) <= MaxBatch; k.announced++ {
		leases = append(leases, k.queued[k.announced].leases...)
	}
	return leases, 0
}
