package remote

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/region/record"
)

// progressEvery is how often an etcd watch asks for its progress.
const progressEvery = 250 * time.Millisecond

// allKeys is both ends of the range of all keys.
var allKeys = []byte{0}

// Lease makes a call of a lease holder. Leases and their keys use the etcd API, and locks the native one.
func (s Server) Lease(ctx context.Context, c *history.Lease) (err error) {
	leases, id := etcdserverpb.NewLeaseClient(s.Etcd), int64(c.ID)
	switch c.Call {
	case history.LeaseGrant:
		_, err = leases.LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{ID: id, TTL: c.TTL / int64(time.Second)})
	case history.LeaseKeep:
		err = keepAlive(ctx, leases, id)
	case history.LeaseRevoke:
		_, err = leases.LeaseRevoke(ctx, &etcdserverpb.LeaseRevokeRequest{ID: id})
	case history.LeasePut:
		var put *etcdserverpb.PutResponse
		put, err = etcdserverpb.NewKVClient(s.Etcd).Put(ctx, &etcdserverpb.PutRequest{Key: []byte(c.Key), Value: []byte(c.Value), Lease: id})
		c.Revision = uint64(put.GetHeader().GetRevision())
	default:
		return s.lock(ctx, c)
	}
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
		return drive.ErrGone
	}
	return err
}

func keepAlive(ctx context.Context, leases etcdserverpb.LeaseClient, id int64) error {
	stream, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: id}); err != nil {
		return err
	}
	kept, err := stream.Recv()
	if err == nil && kept.GetTTL() <= 0 {
		return drive.ErrGone
	}
	return err
}

func (s Server) lock(ctx context.Context, c *history.Lease) error {
	locks, id := pb.NewLockServiceClient(s.Native), int64(c.ID)
	switch c.Call {
	case history.LeaseAcquire:
		got, err := locks.AcquireLock(ctx, &pb.AcquireLockRequest{Name: c.Lock, Lease: id, Limit: uint32(c.Permits), StayQueued: true})
		c.Revision, c.Token = got.GetHeader().GetRevision(), got.GetToken()
		return heldIf(got.GetAcquired(), err)
	case history.LeaseRelease:
		_, err := locks.ReleaseLock(ctx, &pb.ReleaseLockRequest{Name: c.Lock, Lease: id, Token: c.Token})
		return err
	default:
		got, err := pb.NewKVServiceClient(s.Native).TxnKeys(ctx, &pb.TxnKeysRequest{Txn: &pb.KeyTxn{
			Compare: []*pb.KeyCompare{{
				Range: &pb.KeyRange{Key: []byte(c.Lock)}, Target: pb.Compare_TARGET_LOCK, Operator: pb.Compare_OPERATOR_EQUAL,
				Number: int64(c.Token),
			}},
			Then: []*pb.KeyOp{{Op: &pb.KeyOp_Put{Put: &pb.KeyPut{Key: []byte(c.Key), Value: []byte(c.Value)}}}},
		}})
		c.Revision = got.GetHeader().GetRevision()
		return heldIf(got.GetSucceeded(), err)
	}
}

func heldIf(held bool, err error) error {
	if err == nil && !held {
		return drive.ErrNotHeld
	}
	return err
}

// FollowKeys watches all keys through the etcd API.
func (s Server) FollowKeys(ctx context.Context, from record.Positions, tell drive.Tell) {
	// A restored region cancels a watch from a revision that it may have issued twice, and raises its
	// revision by at least this. The watcher's revision is of the current life, so it skips what it has.
	const restoreGap = 1_000_000_000
	if compacted := s.followKeys(ctx, from.Data, tell); from.Data < restoreGap && compacted >= restoreGap {
		s.followKeys(ctx, 0, func(m history.Watch, at record.Positions) bool { return m.Revision <= from.Data || tell(m, at) })
	}
}

// followKeys returns the compacted revision if the server cancels the watch, and otherwise 0.
func (s Server) followKeys(ctx context.Context, from uint64, tell drive.Tell) (compacted int64) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := etcdserverpb.NewWatchClient(s.Etcd).Watch(ctx)
	if err != nil {
		return 0
	}
	go func() {
		create := &etcdserverpb.WatchCreateRequest{Key: allKeys, RangeEnd: allKeys, StartRevision: int64(from + 1)}
		request := &etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}}
		for stream.Send(request) == nil && drive.Pause(ctx, progressEvery) {
			progress := &etcdserverpb.WatchRequest_ProgressRequest{ProgressRequest: &etcdserverpb.WatchProgressRequest{}}
			request = &etcdserverpb.WatchRequest{RequestUnion: progress}
		}
	}()
	for {
		response, err := stream.Recv()
		if err != nil || response.GetCanceled() {
			return response.GetCompactRevision()
		}
		for _, m := range keyMessages(response, from) {
			if !tell(m, record.Positions{Data: m.Revision}) {
				return 0
			}
		}
	}
}

// keyMessages splits a response into one message for each revision.
func keyMessages(r *etcdserverpb.WatchResponse, from uint64) (all []history.Watch) {
	switch {
	case r.GetCreated():
		return []history.Watch{{Event: history.WatchOpen, Revision: from}}
	case len(r.GetEvents()) == 0:
		return []history.Watch{{Event: history.WatchProgress, Revision: uint64(r.GetHeader().GetRevision())}}
	}
	for _, e := range r.GetEvents() {
		if revision := uint64(e.GetKv().GetModRevision()); len(all) == 0 || all[len(all)-1].Revision != revision {
			all = append(all, history.Watch{Event: history.WatchEvent, Revision: revision})
		}
		c, last := keyChange(e.GetKv()), &all[len(all)-1]
		c.Deleted = e.GetType() == mvccpb.DELETE
		last.Changes = append(last.Changes, c)
	}
	return all
}

func keyChange(kv *mvccpb.KeyValue) history.Change {
	return history.Change{
		Key: string(kv.GetKey()), Value: string(kv.GetValue()), Created: uint64(kv.GetCreateRevision()), Version: uint64(kv.GetVersion()),
		Lease: uint64(kv.GetLease()),
	}
}

// Keys reads all keys through the etcd API.
func (s Server) Keys(ctx context.Context) (*history.Watch, error) {
	got, err := etcdserverpb.NewKVClient(s.Etcd).Range(ctx, &etcdserverpb.RangeRequest{Key: allKeys, RangeEnd: allKeys})
	keys := &history.Watch{Revision: uint64(got.GetHeader().GetRevision())}
	for _, kv := range got.GetKvs() {
		keys.Changes = append(keys.Changes, keyChange(kv))
	}
	return keys, err
}
