package etcd

import (
	"bytes"
	"context"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// The limits of one transaction. A request may have 2 MiB, including its other fields.
const (
	maxTxnOps   = 1024
	maxTxnBytes = 2<<20 - 4<<10
	opOverhead  = 48
)

// change is the write or deletion of one key.
type change struct {
	*mvccpb.KeyValue
	deletion bool
	// ranked is set if the change creates a key whose create revision must follow the order of the source.
	ranked bool
	// exact is set if that revision must also differ from those of the other keys of its lease.
	exact bool
}

func deletionOf(key []byte) change {
	return change{KeyValue: &mvccpb.KeyValue{Key: key}, deletion: true}
}

// creationOf returns the change that creates a key. Keys with a lease keep their order, because lock
// recipes queue by create revision.
func (o *Options) creationOf(kv *mvccpb.KeyValue) change {
	return change{KeyValue: kv, ranked: o.KeepOrder || kv.GetLease() != 0, exact: o.KeepOrder || isContender(kv)}
}

// isContender reports whether a key is named after its lease, as in the locks and elections of etcd's
// clients.
func isContender(kv *mvccpb.KeyValue) bool {
	endsIn := func(base int) bool { return bytes.HasSuffix(kv.GetKey(), strconv.AppendInt(nil, kv.GetLease(), base)) }
	return kv.GetLease() != 0 && (endsIn(16) || endsIn(10))
}

func (c change) size() int { return len(c.GetKey()) + len(c.GetValue()) + opOverhead }

func checkSize(kv *mvccpb.KeyValue) error {
	if size := (change{KeyValue: kv}).size(); size > maxTxnBytes {
		return fault.New(fault.TooLarge, "key %s has %s with its value; the limit is %s", quote(kv.GetKey()), fault.Size(size), fault.Size(maxTxnBytes)).
			WithHint("delete or shrink it in etcd, or select other keys with --prefix")
	}
	return nil
}

// batch collects changes for one transaction.
type batch struct {
	d     *destination
	ops   []*pb.KeyOp
	bytes int
	keys  map[string]struct{}
	// ranked are the changes that create keys in order.
	ranked []change
}

// add adds changes that belong together. They stay in one transaction if they fit, which it reports.
func (b *batch) add(ctx context.Context, group ...change) (whole bool, err error) {
	size := 0
	for _, c := range group {
		size += c.size()
	}
	if !b.hasRoom(len(group), size) || slices.ContainsFunc(group, b.excludes) {
		if err := b.flush(ctx); err != nil {
			return false, err
		}
	}
	whole = true
	for _, c := range group {
		if _, twice := b.keys[string(c.GetKey())]; twice || !b.hasRoom(1, c.size()) {
			if whole, err = false, b.flush(ctx); err != nil {
				return false, err
			}
		}
		b.append(c)
	}
	return whole, nil
}

func (b *batch) hasRoom(ops, size int) bool {
	return len(b.ops)+ops <= maxTxnOps && b.bytes+size <= maxTxnBytes
}

// excludes reports whether a change needs a later revision than the batch. Keys of one lease do not
// compete with each other, so they can share one, which makes the events of Kubernetes quick to copy.
func (b *batch) excludes(c change) bool {
	if _, twice := b.keys[string(c.GetKey())]; twice {
		return true
	}
	return c.ranked && slices.ContainsFunc(b.ranked, func(other change) bool {
		return other.GetCreateRevision() != c.GetCreateRevision() && (c.exact || other.exact || other.GetLease() != c.GetLease())
	})
}

func (b *batch) append(c change) {
	op := &pb.KeyOp{Op: &pb.KeyOp_Put{Put: &pb.KeyPut{Key: c.GetKey(), Value: c.GetValue(), Lease: c.GetLease()}}}
	if c.deletion {
		op.Op = &pb.KeyOp_Delete{Delete: &pb.KeyDelete{Range: &pb.KeyRange{Key: c.GetKey()}}}
	}
	if b.keys == nil {
		b.keys = map[string]struct{}{}
	}
	b.ops, b.bytes, b.keys[string(c.GetKey())] = append(b.ops, op), b.bytes+c.size(), struct{}{}
	if c.ranked {
		b.ranked = append(b.ranked, c)
	}
}

func (b *batch) flush(ctx context.Context) error {
	if len(b.ops) == 0 {
		return nil
	}
	ops := b.ops
	*b = batch{d: b.d}
	return b.d.apply(ctx, ops)
}
