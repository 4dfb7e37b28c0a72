package inproc

import (
	"context"
	"slices"

	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/region/record"
	"supercluster/region/state"
)

var _ drive.KeyServer = server{}

func kvKey(name string) record.Key { return record.KVKey(tenant, namespace, name) }

// Lease makes a call of a lease holder.
func (s server) Lease(ctx context.Context, c *history.Lease) error {
	lease := record.LeaseKey{Tenant: tenant, Namespace: namespace, ID: c.ID}
	if c.Call == history.LeaseKeep {
		lives, err := s.life.region.Leases().KeepAlive(ctx, []record.LeaseKey{lease})
		if err == nil && lives[0].TTL == 0 {
			err = drive.ErrGone
		}
		return s.life.heard(err)
	}
	result, err := s.life.region.Propose(ctx, leaseOperation(lease, c))
	switch c.Revision = result.Revision; {
	case result.Status == record.StatusNoLease:
		err = drive.ErrGone
	case err == nil && result.Txn != nil && !result.Txn.Succeeded:
		err = drive.ErrNotHeld
	case err == nil && c.Call == history.LeaseAcquire:
		err = s.token(c)
	}
	return s.life.heard(err)
}

func leaseOperation(lease record.LeaseKey, c *history.Lease) record.Op {
	op, contender := record.TxnOp{Type: record.TxnPut, Key: kvKey(c.Key), Value: []byte(c.Value)}, kvKey(record.LockKey(c.Lock, c.ID))
	txn := &record.Txn{Shard: record.ShardData}
	switch c.Call {
	case history.LeaseGrant:
		return record.Op{Type: record.OpGrant, Grant: &record.Grant{Lease: lease, TTL: c.TTL}}
	case history.LeaseRevoke:
		return record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: lease}}
	case history.LeasePut:
		op.Lease = c.ID
	case history.LeaseAcquire:
		op.Key, op.Lease, op.Attributes.Flags = contender, c.ID, c.Permits
	case history.LeaseRelease:
		op = record.TxnOp{Type: record.TxnDelete, Key: contender}
	default:
		txn.Compare = []record.Compare{{Key: kvKey(c.Lock), Target: record.CompareLock, Operator: record.CompareEqual, Number: c.Token}}
	}
	txn.Then = []record.TxnOp{op}
	return record.Op{Type: record.OpTxn, Txn: txn}
}

// token sets the token of a contender that holds the lock at the revision of its call.
func (s server) token(c *history.Lease) error {
	rows, release, err := s.life.region.Pin()
	if err != nil {
		return err
	}
	defer release()
	queue, err := state.ReadQueue(rows, kvKey(c.Lock), c.Revision)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(queue.Holders(), func(r record.Record) bool { return r.Lease == c.ID })
	if i < 0 {
		return drive.ErrNotHeld
	}
	c.Token = queue[i].CreateRevision
	return nil
}

func keyChange(r *record.Record) history.Change {
	return history.Change{Key: r.Key.Name, Value: string(r.Value), Deleted: r.Deleted, Created: r.CreateRevision, Version: r.Version, Lease: r.Lease}
}

// FollowKeys watches all keys.
func (s server) FollowKeys(ctx context.Context, from record.Positions, tell drive.Tell) {
	s.follow(ctx, from, tell, func(c *record.Commit) (all []history.Change) {
		for i := range c.Events {
			if r := &c.Events[i].Record; r.Key.Kind == record.KindKV {
				all = append(all, keyChange(r))
			}
		}
		return all
	})
}

// Keys reads all keys.
func (s server) Keys(ctx context.Context) (*history.Watch, error) {
	result, fresh, err := s.life.region.Range(ctx, kvKey("").Until(""), 0, record.LevelLinearizable)
	keys := &history.Watch{Revision: fresh.Positions.Data}
	for i := range result.Records {
		keys.Changes = append(keys.Changes, keyChange(&result.Records[i]))
	}
	return keys, err
}
