package overrides

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxPerNamespace is the number of overrides that a namespace can have.
const maxPerNamespace = 100

// Supported reports whether the records of a kind can have overrides.
func Supported(k record.Kind) bool { return k == record.KindConfig || k == record.KindFlag }

// PutOp writes the override of a config entry or a flag. It is validated like an ordinary put.
func PutOp(v *registry.View, in *pb.Resource, expires time.Time, w registry.Write) (record.Op, error) {
	op, _, err := registry.PutResourceOp(v, in, registry.Condition{}, w)
	if err != nil {
		return record.Op{}, err
	}
	write := op.Txn.Then[0]
	if registry.OverrideOf(v, write.Key) == nil && len(registry.OverridesIn(v, write.Key.Tenant, write.Key.Namespace)) >= maxPerNamespace {
		return record.Op{}, fault.New(fault.Invalid, "a namespace can have at most %d overrides", maxPerNamespace).
			WithHint("remove one with `supercluster override delete`")
	}
	write.Key, write.Attributes.Flags = registry.OverrideKey(write.Key), uint64(expires.UnixMilli())
	op.Txn = &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{write}, Writer: w.Writer, Trace: w.Trace}
	return op, nil
}
