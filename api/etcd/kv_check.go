package etcd

import (
	"bytes"
	"cmp"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
)

// MaxTxnOps is etcd's default limit on each list of a transaction. A nested transaction has what the
// longest list of its parent leaves.
const MaxTxnOps = 128

// maxTxnItems bounds the comparisons of a transaction and all nested ones together, and likewise their
// operations. etcd has no such limit.
const maxTxnItems = 4096

var (
	errEmptyKey      = Reject(fault.Invalid, rpctypes.ErrGRPCEmptyKey)
	errSortOption    = Reject(fault.Invalid, rpctypes.ErrGRPCInvalidSortOption)
	errValueProvided = Reject(fault.Invalid, rpctypes.ErrGRPCValueProvided)
	errLeaseProvided = Reject(fault.Invalid, rpctypes.ErrGRPCLeaseProvided)
	errTooManyOps    = Reject(fault.TooLarge, rpctypes.ErrGRPCTooManyOps)
	errEmptyOp       = Reject(fault.Invalid, rpctypes.ErrGRPCKeyNotFound)
	errDuplicateKey  = Reject(fault.Invalid, rpctypes.ErrGRPCDuplicateKey)
)

func checkKey(key []byte) error {
	if len(key) == 0 {
		return errEmptyKey
	}
	return nil
}

func checkRange(r *etcdserverpb.RangeRequest) error {
	order, target := r.GetSortOrder(), r.GetSortTarget()
	if order < 0 || order > etcdserverpb.RangeRequest_DESCEND || target < 0 || int(target) >= len(orders) {
		return cmp.Or(checkKey(r.GetKey()), errSortOption)
	}
	return checkKey(r.GetKey())
}

func checkPut(p *etcdserverpb.PutRequest) error {
	switch {
	case len(p.GetKey()) == 0:
		return errEmptyKey
	case p.GetIgnoreValue() && len(p.GetValue()) > 0:
		return errValueProvided
	case p.GetIgnoreLease() && p.GetLease() != 0:
		return errLeaseProvided
	}
	return nil
}

// checkTxn checks both lists of a transaction, whichever will run.
func checkTxn(t *etcdserverpb.TxnRequest) error {
	if err := checkShape(t, MaxTxnOps); err != nil {
		return err
	}
	if comparisons, ops := countItems(t); max(comparisons, ops) > maxTxnItems {
		return fault.Wrap(fault.TooLarge, keyspace.ErrTooMany, "the transaction has %d comparisons and %d operations, including nested ones; the limit is %d of each",
			comparisons, ops, maxTxnItems)
	}
	for _, list := range [2][]*etcdserverpb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		if len(list) == 0 || len(list) == 1 && list[0].GetRequestTxn() == nil {
			continue
		}
		if _, distinct := footprintOf(list); !distinct {
			return errDuplicateKey
		}
	}
	return nil
}

func countItems(t *etcdserverpb.TxnRequest) (comparisons, ops int) {
	comparisons = len(t.GetCompare())
	for _, list := range [2][]*etcdserverpb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		ops += len(list)
		for _, op := range list {
			c, o := countItems(op.GetRequestTxn())
			comparisons, ops = comparisons+c, ops+o
		}
	}
	return comparisons, ops
}

func checkShape(t *etcdserverpb.TxnRequest, room int) (err error) {
	if room -= max(len(t.GetCompare()), len(t.GetSuccess()), len(t.GetFailure())); room < 0 {
		return errTooManyOps
	}
	if slices.ContainsFunc(t.GetCompare(), func(c *etcdserverpb.Compare) bool { return len(c.GetKey()) == 0 }) {
		return errEmptyKey
	}
	for _, list := range [2][]*etcdserverpb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		for i := 0; i < len(list) && err == nil; i++ {
			switch op := list[i].GetRequest().(type) {
			case *etcdserverpb.RequestOp_RequestRange:
				err = checkRange(op.RequestRange)
			case *etcdserverpb.RequestOp_RequestPut:
				err = checkPut(op.RequestPut)
			case *etcdserverpb.RequestOp_RequestDeleteRange:
				err = checkKey(op.RequestDeleteRange.GetKey())
			case *etcdserverpb.RequestOp_RequestTxn:
				err = checkShape(op.RequestTxn, room)
			default:
				err = errEmptyOp
			}
		}
	}
	return err
}

// footprint is what a list of operations may write.
type footprint struct {
	puts    map[string]struct{}
	deletes []*etcdserverpb.DeleteRangeRequest
}

// put adds a key, and reports whether no other operation writes it.
func (f *footprint) put(key []byte) bool {
	if _, twice := f.puts[string(key)]; twice {
		return false
	}
	f.puts[string(key)] = struct{}{}
	return !slices.ContainsFunc(f.deletes, func(d *etcdserverpb.DeleteRangeRequest) bool {
		from := bytes.Compare(key, d.GetKey())
		return from == 0 && len(d.GetRangeEnd()) == 0 || from >= 0 && bytes.Compare(key, d.GetRangeEnd()) < 0
	})
}

// footprintOf reports whether a list passes etcd's check for duplicate keys. That check misses deletes
// without an upper end, and deletes in a nested transaction that follows the put. The region rejects
// those if they would change a key twice.
func footprintOf(list []*etcdserverpb.RequestOp) (f footprint, distinct bool) {
	f.puts = map[string]struct{}{}
	for _, op := range list {
		if d := op.GetRequestDeleteRange(); d != nil {
			f.deletes = append(f.deletes, d)
		}
	}
	for _, op := range list {
		if t := op.GetRequestTxn(); t != nil && !f.nest(t) {
			return f, false
		}
	}
	for _, op := range list {
		if p := op.GetRequestPut(); p != nil && !f.put(p.GetKey()) {
			return f, false
		}
	}
	return f, true
}

// nest adds a nested transaction. Its two lists may write the same keys, because only one runs.
func (f *footprint) nest(t *etcdserverpb.TxnRequest) (distinct bool) {
	success, distinct := footprintOf(t.GetSuccess())
	failure, alsoDistinct := footprintOf(t.GetFailure())
	if !distinct || !alsoDistinct {
		return false
	}
	for key := range failure.puts {
		success.puts[key] = struct{}{}
	}
	for key := range success.puts {
		if !f.put([]byte(key)) {
			return false
		}
	}
	f.deletes = append(append(f.deletes, success.deletes...), failure.deletes...)
	return true
}
