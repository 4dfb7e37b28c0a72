package kv

import (
	"bytes"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// Bounds of a transaction. The counts include both lists at every depth.
const (
	maxDepth       = 32
	maxOperations  = record.MaxNestedOps
	maxComparisons = 4096
)

// spanOf returns the keys that a range selects. A nil range selects all.
func spanOf(field string, r *pb.KeyRange) (keyspace.Span, error) {
	key, bounded := string(r.GetKey()), len(r.GetEnd()) > 0
	switch {
	case r == nil:
		return keyspace.Span{}, nil
	case r.GetPrefix() && r.GetFromKey() || bounded && (r.GetPrefix() || r.GetFromKey()):
		return keyspace.Span{}, fault.Field(field, "can have only one of prefix, end and from_key")
	case r.GetPrefix():
		return keyspace.Prefix(key), nil
	case r.GetFromKey():
		return keyspace.Span{From: key}, nil
	case bounded && bytes.Compare(r.GetEnd(), r.GetKey()) <= 0:
		return keyspace.Span{}, fault.Field(field+".end", "must sort after the key").WithHint("for a range without an end, set from_key")
	case bounded:
		return keyspace.Span{From: key, To: string(r.GetEnd())}, nil
	case key == "":
		return keyspace.Span{}, fault.Field(field+".key", "is required").WithHint("to select all keys, set prefix")
	default:
		return keyspace.One(key), nil
	}
}

// putOf rejects a token in a key, because keys appear in lists, errors and the audit log. Values are opaque,
// like those of config entries.
func putOf(field string, p *pb.KeyPut) (*keyspace.Put, error) {
	key := string(p.GetKey())
	switch {
	case p.GetKeepValue() && len(p.GetValue()) > 0:
		return nil, fault.Field(field+".value", "cannot be combined with keep_value")
	case p.GetKeepLease() && p.GetLease() != 0:
		return nil, fault.Field(field+".lease", "cannot be combined with keep_lease")
	case rbac.ContainsToken(key):
		return nil, fault.Field(field+".key", "must not contain an API token, because keys appear in lists and logs").
			WithHint("refer to a token by its name")
	}
	return &keyspace.Put{
		Key: key, Value: p.GetValue(), Lease: uint64(p.GetLease()),
		KeepValue: p.GetKeepValue(), KeepLease: p.GetKeepLease(), Previous: p.GetPrevious(),
	}, nil
}

func deleteOf(field string, d *pb.KeyDelete) (*keyspace.Delete, error) {
	span, err := spanOf(field+".range", d.GetRange())
	return &keyspace.Delete{Span: span, Previous: d.GetPrevious()}, err
}

func readOf(field string, g *pb.KeyGet) (*keyspace.Read, error) {
	if g.GetCountOnly() && g.GetLimit() != 0 {
		return nil, fault.Field(field+".limit", "cannot be combined with count_only")
	}
	span, err := spanOf(field+".range", g.GetRange())
	return &keyspace.Read{Span: span, Limit: int(g.GetLimit()), KeysOnly: g.GetKeysOnly(), CountOnly: g.GetCountOnly()}, err
}

var targets = map[pb.Compare_Target]record.CompareTarget{
	pb.Compare_TARGET_MODIFY_REVISION: record.CompareModifyRevision,
	pb.Compare_TARGET_CREATE_REVISION: record.CompareCreateRevision,
	pb.Compare_TARGET_VERSION:         record.CompareVersion,
	pb.Compare_TARGET_VALUE:           record.CompareValue,
	pb.Compare_TARGET_LOCK:            record.CompareLock,
	pb.Compare_TARGET_LEASE:           record.CompareLease,
}

var operators = map[pb.Compare_Operator]record.CompareOperator{
	pb.Compare_OPERATOR_UNSPECIFIED: record.CompareEqual,
	pb.Compare_OPERATOR_EQUAL:       record.CompareEqual,
	pb.Compare_OPERATOR_NOT_EQUAL:   record.CompareNotEqual,
	pb.Compare_OPERATOR_GREATER:     record.CompareGreater,
	pb.Compare_OPERATOR_LESS:        record.CompareLess,
}

func compareOf(field string, c *pb.KeyCompare) (keyspace.Compare, error) {
	span, err := spanOf(field+".range", c.GetRange())
	out := keyspace.Compare{Span: span, Target: targets[c.GetTarget()], Operator: operators[c.GetOperator()], Number: c.GetNumber(), Value: c.GetValue()}
	switch byValue, lock := out.Target == record.CompareValue, out.Target == record.CompareLock; {
	case err != nil:
	case byValue && out.Number != 0:
		err = fault.Field(field+".number", "cannot be used when the target is value").WithHint("use `value` instead")
	case !byValue && len(out.Value) > 0:
		err = fault.Field(field+".value", "can be used only when the target is value").WithHint("use `number` instead")
	case lock && (!span.Single() || len(c.GetRange().GetEnd()) > 0):
		err = fault.Field(field+".range", "must have only a key, the name of the lock, when the target is lock")
	case lock && out.Operator != record.CompareEqual && out.Operator != record.CompareNotEqual:
		err = fault.Field(field+".operator", "must be equal or not_equal when the target is lock")
	case lock && out.Number <= 0:
		err = fault.Field(field+".number", "must be a fencing token when the target is lock")
	case out.Number < 0 && out.Target != record.CompareLease:
		err = fault.Field(field+".number", "must not be negative")
	}
	return out, err
}

func comparesOf(field string, in []*pb.KeyCompare) (out []keyspace.Compare, err error) {
	out = make([]keyspace.Compare, len(in))
	for i := 0; i < len(in) && err == nil; i++ {
		out[i], err = compareOf(valid.Indexed(field, i), in[i])
	}
	return out, err
}

// txnReader translates one transaction, and counts its parts.
type txnReader struct {
	operations, comparisons int
	// accesses counts the operations other than nested transactions.
	accesses int
}

func (r *txnReader) txn(field string, in *pb.KeyTxn, depth int) (t *keyspace.Txn, err error) {
	r.operations += len(in.GetThen()) + len(in.GetElse())
	r.comparisons += len(in.GetCompare())
	switch {
	case depth > maxDepth:
		return nil, fault.New(fault.TooLarge, "transactions can be nested at most %d deep", maxDepth)
	case r.operations > maxOperations:
		return nil, fault.New(fault.TooLarge, "a transaction can have at most %d operations, including nested ones", maxOperations)
	case r.comparisons > maxComparisons:
		return nil, fault.New(fault.TooLarge, "a transaction can have at most %d comparisons, including nested ones", maxComparisons)
	}
	t = &keyspace.Txn{}
	if t.If, err = comparesOf(field+".compare", in.GetCompare()); err != nil {
		return nil, err
	}
	if t.Then, err = r.list(field+".then", in.GetThen(), depth); err != nil {
		return nil, err
	}
	t.Else, err = r.list(field+".else", in.GetElse(), depth)
	return t, err
}

func (r *txnReader) list(field string, in []*pb.KeyOp, depth int) (out []keyspace.Op, err error) {
	out = make([]keyspace.Op, len(in))
	for i := 0; i < len(in) && err == nil; i++ {
		if in[i].GetTxn() == nil {
			r.accesses++
		}
		switch at := valid.Indexed(field, i); op := in[i].GetOp().(type) {
		case *pb.KeyOp_Put:
			out[i].Put, err = putOf(at+".put", op.Put)
		case *pb.KeyOp_Delete:
			out[i].Delete, err = deleteOf(at+".delete", op.Delete)
		case *pb.KeyOp_Get:
			out[i].Read, err = readOf(at+".get", op.Get)
		case *pb.KeyOp_Txn:
			out[i].Txn, err = r.txn(at+".txn", op.Txn, depth+1)
		default:
			err = fault.Field(at, "has no operation").WithHint("use put, delete, get or txn")
		}
	}
	return out, err
}
