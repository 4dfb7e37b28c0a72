package client

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const maxLockValue = 2048

// Leadership is the lock of an election, which the program has won.
type Leadership struct{ *Lock }

// Campaign waits until the program leads an election, as [Client.Acquire] does. Observers then see
// value, which has at most 2,048 bytes.
func (c *Client) Campaign(ctx context.Context, name string, value []byte, opts ...LockOption) (*Leadership, error) {
	var given claim
	for _, opt := range opts {
		opt(&given)
	}
	if given.permits != 0 || given.value != nil {
		return nil, fault.New(fault.Invalid, "Permits and LockValue do not apply to an election")
	}
	l, err := c.Acquire(ctx, name, append(slices.Clip(opts), LockValue(value))...)
	if err != nil {
		return nil, err
	}
	return &Leadership{l}, nil
}

// Proclaim replaces the value that observers see. It returns [ErrConflict] if the leadership has ended.
func (l *Leadership) Proclaim(ctx context.Context, value []byte) error {
	if len(value) > maxLockValue {
		return fault.New(fault.TooLarge, "the value must have at most %d bytes", maxLockValue)
	}
	if err := l.Err(); err != nil {
		return fault.Wrap(fault.Conflict, err, "no longer the leader of %q", l.name)
	}
	_, err := l.lease.client.PutKey(ctx, fmt.Sprintf("%s/%x", l.name, l.lease.id), value, WithLease(l.lease.id), l.Fence())
	return err
}

// Resign is [Lock.Release].
func (l *Leadership) Resign(ctx context.Context) error { return l.Release(ctx) }

// Leader returns the leader of an election, or nil if it has none.
func (c *Client) Leader(ctx context.Context, name string) (leader *pb.Contender, err error) {
	if c.hub.ctx.Err() != nil {
		return nil, errClosed
	}
	err = c.call(ctx, func(ctx context.Context) error {
		r, err := pb.NewLockServiceClient(c).GetLock(ctx, &pb.GetLockRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Name: name})
		leader = leaderOf(r.GetLock())
		return err
	})
	return leader, err
}

// Observe returns the leader of an election, or nil while it has none, and again whenever the leader or
// its value changes. It can skip states, and waits while no server is reachable. It ends with an error:
// that of ctx, [ErrClosed], or one that is not [Temporary].
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[*pb.Contender, error] {
	return func(yield func(*pb.Contender, error) bool) {
		var last *pb.Contender
		first := true
		err := c.followLock(ctx, name, func(state *pb.Lock) bool {
			leader := leaderOf(state)
			if !first && leader.GetToken() == last.GetToken() && bytes.Equal(leader.GetValue(), last.GetValue()) {
				return true
			}
			first, last = false, leader
			return yield(leader, nil)
		})
		if err != nil {
			yield(nil, err)
		}
	}
}

func leaderOf(state *pb.Lock) *pb.Contender {
	if holders := state.GetHolders(); len(holders) > 0 {
		return holders[0]
	}
	return nil
}
