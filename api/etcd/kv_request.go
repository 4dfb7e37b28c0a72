package etcd

import (
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/keyspace"
	"supercluster/region/record"
)

// spanOf converts a key and a range end. An empty end selects the key alone, and "\x00" has no bound.
func spanOf(key, end []byte) keyspace.Span {
	switch {
	case len(end) == 0:
		to := string(key) + "\x00"
		return keyspace.Span{From: to[:len(key)], To: to}
	case len(end) == 1 && end[0] == 0:
		return keyspace.Span{From: string(key)}
	default:
		return keyspace.Span{From: string(key), To: string(end)}
	}
}

var orders = [...]keyspace.Order{
	etcdserverpb.RangeRequest_KEY:     keyspace.ByKey,
	etcdserverpb.RangeRequest_VERSION: keyspace.ByVersion,
	etcdserverpb.RangeRequest_CREATE:  keyspace.ByCreate,
	etcdserverpb.RangeRequest_MOD:     keyspace.ByModify,
	etcdserverpb.RangeRequest_VALUE:   keyspace.ByValue,
}

func filtersRevisions(r *etcdserverpb.RangeRequest) bool {
	return r.GetMinModRevision()|r.GetMaxModRevision()|r.GetMinCreateRevision()|r.GetMaxCreateRevision() != 0
}

func readOf(r *etcdserverpb.RangeRequest) keyspace.Read {
	read := keyspace.Read{
		Span: spanOf(r.GetKey(), r.GetRangeEnd()), Revision: uint64(max(r.GetRevision(), 0)), Limit: int(min(max(r.GetLimit(), 0), math.MaxInt32-1)),
		Order: orders[r.GetSortTarget()], Descending: r.GetSortOrder() == etcdserverpb.RangeRequest_DESCEND,
		KeysOnly: r.GetKeysOnly(), CountOnly: r.GetCountOnly(),
		MinModify: r.GetMinModRevision(), MaxModify: r.GetMaxModRevision(), MinCreate: r.GetMinCreateRevision(), MaxCreate: r.GetMaxCreateRevision(),
	}
	// With a sort target but no order, etcd sorts only the keys that it has read to fill the limit.
	if read.Limit > 0 && read.Order != keyspace.ByKey && r.GetSortOrder() == etcdserverpb.RangeRequest_NONE && !filtersRevisions(r) {
		read.Candidates = read.Limit + 1
	}
	return read
}

func putOf(p *etcdserverpb.PutRequest) *keyspace.Put {
	return &keyspace.Put{
		Key: string(p.GetKey()), Value: p.GetValue(), Lease: uint64(p.GetLease()),
		KeepValue: p.GetIgnoreValue(), KeepLease: p.GetIgnoreLease(), Previous: p.GetPrevKv(),
	}
}

func deleteOf(d *etcdserverpb.DeleteRangeRequest) *keyspace.Delete {
	return &keyspace.Delete{Span: spanOf(d.GetKey(), d.GetRangeEnd()), Previous: d.GetPrevKv()}
}

func txnOf(t *etcdserverpb.TxnRequest) *keyspace.Txn {
	out := &keyspace.Txn{If: make([]keyspace.Compare, len(t.GetCompare())), Then: opsOf(t.GetSuccess()), Else: opsOf(t.GetFailure())}
	for i, c := range t.GetCompare() {
		out.If[i] = compareOf(c)
	}
	return out
}

func opsOf(list []*etcdserverpb.RequestOp) []keyspace.Op {
	out := make([]keyspace.Op, len(list))
	for i := range list {
		switch op := list[i].GetRequest().(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			read := readOf(op.RequestRange)
			read.Negative = min(op.RequestRange.GetRevision(), 0)
			out[i].Read = &read
		case *etcdserverpb.RequestOp_RequestPut:
			out[i].Put = putOf(op.RequestPut)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			out[i].Delete = deleteOf(op.RequestDeleteRange)
		case *etcdserverpb.RequestOp_RequestTxn:
			out[i].Txn = txnOf(op.RequestTxn)
		}
	}
	return out
}

var operators = [...]record.CompareOperator{
	etcdserverpb.Compare_EQUAL:     record.CompareEqual,
	etcdserverpb.Compare_GREATER:   record.CompareGreater,
	etcdserverpb.Compare_LESS:      record.CompareLess,
	etcdserverpb.Compare_NOT_EQUAL: record.CompareNotEqual,
}

// compareOf converts a comparison. As in etcd, an operand of another target counts as zero, an unknown
// target counts as equal, and an unknown operator holds unless it compares the value of a missing key.
func compareOf(c *etcdserverpb.Compare) keyspace.Compare {
	out := keyspace.Compare{Span: spanOf(c.GetKey(), c.GetRangeEnd()), Target: record.CompareVersion, Operator: record.CompareGreater, Number: -1}
	if c.GetResult() < 0 || int(c.GetResult()) >= len(operators) {
		if c.GetTarget() == etcdserverpb.Compare_VALUE {
			out.Number = 0
		}
		return out
	}
	out.Operator = operators[c.GetResult()]
	switch c.GetTarget() {
	case etcdserverpb.Compare_VERSION:
		out.Number = c.GetVersion()
	case etcdserverpb.Compare_CREATE:
		out.Target, out.Number = record.CompareCreateRevision, c.GetCreateRevision()
	case etcdserverpb.Compare_MOD:
		out.Target, out.Number = record.CompareModifyRevision, c.GetModRevision()
	case etcdserverpb.Compare_LEASE:
		out.Target, out.Number = record.CompareLease, c.GetLease()
	case etcdserverpb.Compare_VALUE:
		out.Target, out.Number, out.Value = record.CompareValue, 0, c.GetValue()
	default: // no version is -1
		if out.Operator = record.CompareEqual; c.GetResult() == etcdserverpb.Compare_EQUAL {
			out.Operator = record.CompareNotEqual
		}
	}
	return out
}

// serializable reports whether a list has only reads that accept stale data.
func serializable(list []*etcdserverpb.RequestOp) bool {
	return !slices.ContainsFunc(list, func(op *etcdserverpb.RequestOp) bool { return !op.GetRequestRange().GetSerializable() })
}
