package keyring

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func recordKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindAuthority, Scope: record.ScopeRegion, Name: name}
}

func recordsWith(prefix string) record.Range {
	return record.Range{Shard: record.ShardSystem, Kind: record.KindAuthority, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix)}
}

// write replaces a record that is at a revision, where 0 means that it does not exist.
type write struct {
	name     string
	revision uint64
	set      *pb.StoredKeySet
}

// commit applies writes if none of their records, nor the master record, has changed.
func (r *Ring) commit(ctx context.Context, masterRevision uint64, writes ...write) (applied bool, err error) {
	txn, err := transaction(masterRevision, writes)
	if err != nil {
		return false, err
	}
	return r.propose(ctx, txn)
}

func transaction(masterRevision uint64, writes []write) (*record.Txn, error) {
	at := func(name string, revision uint64) record.Compare {
		return record.Compare{Key: recordKey(name), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}
	}
	txn := &record.Txn{Shard: record.ShardSystem, Compare: []record.Compare{at(masterName, masterRevision)}, Writer: record.Writer{Time: time.Now().UnixNano()}}
	for _, w := range writes {
		value, err := proto.Marshal(w.set)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, err, "cannot encode a record of the key ring")
		}
		op := record.TxnOp{Type: record.TxnPut, Key: recordKey(w.name), Value: value}
		txn.Compare, txn.Then = append(txn.Compare, at(w.name, w.revision)), append(txn.Then, op)
	}
	return txn, nil
}

func (r *Ring) propose(ctx context.Context, txn *record.Txn) (applied bool, err error) {
	op := record.Op{Type: record.OpTxn, Txn: txn}
	res, err := r.cfg.Region.Propose(ctx, op)
	if err == nil {
		err = res.Fault(&op)
	}
	if fault.Is(err, fault.OutcomeUnknown) { // whatever needed the key was not written
		return false, fault.Wrap(fault.Unavailable, err, "the region did not confirm a change to the key ring").WithHint("retry")
	}
	return err == nil && res.Txn != nil && res.Txn.Succeeded, err
}

// The limits of a transaction that changes many records.
const (
	batchRecords = 256
	batchBytes   = 512 << 10
)

// pages calls fn with the records that have a prefix, as many at a time as a transaction can change.
func (r *Ring) pages(ctx context.Context, prefix string, fn func([]record.Record) error) error {
	rng := recordsWith(prefix)
	rng.Limit, rng.MaxBytes = batchRecords, batchBytes
	for {
		page, _, err := r.cfg.Region.Range(ctx, rng, 0, record.LevelLocal)
		if err != nil || len(page.Records) == 0 {
			return err
		}
		if err := fn(page.Records); err != nil || !page.More {
			return err
		}
		rng.From = page.Records[len(page.Records)-1].Key.Name + "\x00"
	}
}
