package kv

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	maxWait = 10 * time.Minute
	// queueTimeout bounds a change of the queue that continues after the client has left.
	queueTimeout = 10 * time.Second
)

// AcquireLock joins the queue of a lock, and waits for it.
func (s *LockService) AcquireLock(ctx context.Context, req *pb.AcquireLockRequest) (*pb.AcquireLockResponse, error) {
	if err := requireLease("lease", req.GetLease()); err != nil {
		return nil, err
	}
	if wait := req.GetWait(); wait != nil && (!wait.IsValid() || wait.AsDuration() < 0 || wait.AsDuration() > maxWait) {
		return nil, fault.Field("wait", "must be between 0s and 10m").WithHint("to wait longer, set stay_queued and repeat the call")
	}
	space, lease := s.space(ctx, req), uint64(req.GetLease())
	// If the client leaves during the write, its outcome decides whether there is something to undo.
	joining, cancel := context.WithTimeout(context.WithoutCancel(ctx), queueTimeout)
	defer cancel()
	l, err := space.Enqueue(joining, &keyspace.Claim{Name: req.GetName(), Lease: lease, Permits: uint64(req.GetLimit()), Value: req.GetValue()})
	if err != nil {
		return nil, err
	}
	l, err = await(ctx, space, l, lease, req.GetWait().AsDuration())
	if position, holds := l.Find(lease); position >= 0 && !holds && !req.GetStayQueued() {
		left, leaveErr := leave(ctx, space, l.Name, &l.Queue[position])
		if l = left; err == nil {
			err = leaveErr
		}
	}
	if err != nil {
		return nil, err
	}
	resp := &pb.AcquireLockResponse{Header: s.writeHeader(req, l.Revision, false), Lock: lockOf(&l)}
	if position, holds := l.Find(lease); holds {
		resp.Acquired, resp.Token = true, l.Queue[position].CreateRevision
	}
	return resp, nil
}

// await waits until a lease holds a lock. The end of the wait is not an error.
func await(ctx context.Context, space keyspace.Space, l keyspace.Lock, lease uint64, wait time.Duration) (keyspace.Lock, error) {
	if position, holds := l.Find(lease); holds || position >= 0 && wait == 0 {
		return l, nil
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	l, err := space.Await(waiting, l, lease)
	if position, _ := l.Find(lease); position >= 0 && waiting.Err() != nil {
		return l, ctx.Err()
	}
	return l, err
}

// leave withdraws a waiter, and returns the state afterwards.
func leave(ctx context.Context, space keyspace.Space, name string, waiter *record.Record) (keyspace.Lock, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queueTimeout)
	defer cancel()
	if err := space.Withdraw(ctx, name, waiter); err != nil {
		return keyspace.Lock{}, err
	}
	return space.Lock(ctx, name)
}

// ReleaseLock releases a lock, or leaves its queue.
func (s *LockService) ReleaseLock(ctx context.Context, req *pb.ReleaseLockRequest) (*pb.ReleaseLockResponse, error) {
	if err := requireLease("lease", req.GetLease()); err != nil {
		return nil, err
	}
	result, err := s.space(ctx, req).Dequeue(ctx, req.GetName(), uint64(req.GetLease()), req.GetToken())
	if err != nil {
		return nil, err
	}
	return &pb.ReleaseLockResponse{Header: s.writeHeader(req, result.Revision, result.Duplicate), Released: result.Count > 0}, nil
}
