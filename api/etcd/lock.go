package etcd

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	lockgw "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// sessionTTL is the TTL of the lease that etcd grants for a claim without one.
const sessionTTL = time.Minute

// recipeError returns an error of the Lock and Election services. etcd implements them with its own
// client, so their errors have no code.
func recipeError(kind fault.Kind, text string) error {
	return Reject(kind, grpcstatus.Error(codes.Unknown, text))
}

var (
	errSessionExpired = recipeError(fault.NotFound, "mutex: session is expired")
	errNoSession      = recipeError(fault.NotFound, rpctypes.ErrLeaseNotFound.Error())
	errNoLockKey      = recipeError(fault.Invalid, rpctypes.ErrEmptyKey.Error())
)

type lockService struct {
	v3lockpb.UnimplementedLockServer
	api *API
}

func (api *API) lockService() rpc.Service {
	return rpc.Service{
		Desc: &v3lockpb.Lock_ServiceDesc, Impl: &lockService{api: api},
		HTTP:    rpc.Gateway(lockgw.RegisterLockHandlerClient, v3lockpb.NewLockClient),
		Methods: []rpc.Method{keyRow("Lock", access.VerbPut, core.ClassWrite), keyRow("Unlock", access.VerbDelete, core.ClassWrite)},
	}
}

func (s *lockService) Lock(ctx context.Context, req *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	holder, revision, err := s.api.acquire(ctx, &keyspace.Claim{Name: string(req.GetName()), Lease: uint64(req.GetLease()), KeepValue: true})
	if errors.Is(err, keyspace.ErrLeftQueue) {
		return nil, errSessionExpired
	}
	if err != nil {
		return nil, err
	}
	return &v3lockpb.LockResponse{Header: s.api.header(ctx, revision), Key: []byte(holder.Key.Name)}, nil
}

func (s *lockService) Unlock(ctx context.Context, req *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	result, err := s.api.onKey(ctx, req.GetKey(), &keyspace.Txn{Then: []keyspace.Op{{Delete: &keyspace.Delete{Span: spanOf(req.GetKey(), nil)}}}})
	if err != nil {
		return nil, err
	}
	return &v3lockpb.UnlockResponse{Header: s.api.header(ctx, result.Revision)}, nil
}

// onKey runs a transaction on the key of a contender.
func (api *API) onKey(ctx context.Context, key []byte, t *keyspace.Txn) (keyspace.Result, error) {
	var invalid error
	if len(key) == 0 {
		invalid = errNoLockKey
	}
	if err := api.accept(ctx, invalid); err != nil {
		return keyspace.Result{}, err
	}
	result, err := api.space(ctx).Txn(ctx, t, nil, false)
	if errors.Is(err, keyspace.ErrNoLease) {
		err = errNoSession
	}
	return result, err
}

// acquire waits until a claim holds its lock, and returns its key and a revision at which it did. A
// claim that fails leaves the queue. If it already holds the lock, it does so only if the call has granted
// the lease. Otherwise the client may have repeated the call on another node, and be using the lock.
func (api *API) acquire(ctx context.Context, c *keyspace.Claim) (holder *record.Record, revision uint64, err error) {
	if err := api.accept(ctx, nil); err != nil {
		return nil, 0, err
	}
	space, ownLease := api.space(ctx), c.Lease == 0
	if ownLease {
		if c.Lease, _, err = space.Grant(ctx, 0, sessionTTL, false, nil); err != nil {
			return nil, 0, err
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	// The writes must have an outcome even if the client leaves. The region bounds their time.
	detached := context.WithoutCancel(ctx)
	queued, err := space.Enqueue(detached, c)
	if errors.Is(err, keyspace.ErrNoLease) {
		return nil, 0, errNoSession
	}
	if err != nil {
		return nil, 0, err
	}
	l := queued
	position, held := queued.Find(c.Lease)
	if !held {
		err = api.asWatch(ctx, func() (err error) {
			waiting, stop := core.UntilStop(ctx, api.cfg.Stopping, nil)
			defer stop()
			l, err = space.Await(waiting, queued, c.Lease)
			return err
		})
	}
	if err == nil && ownLease {
		err = ctx.Err()
	}
	if err == nil {
		position, _ = l.Find(c.Lease)
		return &l.Queue[position], l.Revision, nil
	}
	if position >= 0 && !errors.Is(err, keyspace.ErrLeftQueue) {
		var failed error
		if ownLease {
			_, failed = space.Dequeue(detached, c.Name, c.Lease, queued.Queue[position].CreateRevision)
		} else {
			failed = space.Withdraw(detached, c.Name, &queued.Queue[position])
		}
		if failed != nil {
			api.cfg.Log.Warn("cannot withdraw a claim for a lock; it remains until its lease ends", "lease", record.LeaseHex(c.Lease), "error", failed)
		}
	}
	return nil, 0, api.orStopped(err)
}
