package record

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"
)

// KVKey returns the record key of a key of the kind kv.
func KVKey(tenant, namespace uint32, name string) Key {
	return Key{Shard: ShardData, Tenant: tenant, Namespace: namespace, Kind: KindKV, Scope: ScopeRegion, Name: name}
}

// Until returns the range from a key up to, but not including, the name to. "" has no upper end.
func (k Key) Until(to string) Range {
	return Range{Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind, Scope: k.Scope, From: k.Name, To: to}
}

// Holds evaluates a comparison, other than CompareLock, for one record. r is nil if it does not exist.
func (c *Compare) Holds(r *Record) bool {
	if r == nil {
		if c.Target == CompareValue {
			return false
		}
		r = &Record{}
	}
	var order int
	switch c.Target {
	case CompareModifyRevision:
		order = c.order(r.ModifyRevision)
	case CompareCreateRevision:
		order = c.order(r.CreateRevision)
	case CompareVersion:
		order = c.order(r.Version)
	case CompareLease:
		order = c.order(r.Lease)
	default:
		order = bytes.Compare(r.Value, c.Value)
	}
	switch c.Operator {
	case CompareEqual:
		return order == 0
	case CompareNotEqual:
		return order != 0
	case CompareGreater:
		return order > 0
	default:
		return order < 0
	}
}

// order compares a number with the operand. For the kind kv both are signed, as in etcd.
func (c *Compare) order(n uint64) int {
	if c.Key.Kind == KindKV {
		return cmp.Compare(int64(n), int64(c.Number))
	}
	return cmp.Compare(n, c.Number)
}

// Extended reports whether a transaction uses the kind kv, a range comparison or nesting, which
// require LevelHardened.
func (t *Txn) Extended() bool {
	for i := range t.Compare {
		if c := &t.Compare[i]; c.Key.Kind == KindKV || c.Ranged || c.Target == CompareLock {
			return true
		}
	}
	for _, list := range [2][]TxnOp{t.Then, t.Else} {
		for i := range list {
			if op := &list[i]; op.Type == TxnNested || op.Type == TxnStep || op.Key.Kind == KindKV || op.Range.Kind == KindKV {
				return true
			}
		}
	}
	return false
}

// LockKey returns the key with which a lease contends for a lock. It is the key that etcd's clients use.
func LockKey(lock string, lease uint64) string { return lock + "/" + LeaseHex(lease) }

// LockOf returns the lock for which a key with a lease contends. It returns false for other keys.
func LockOf(name string, lease uint64) (lock string, ok bool) {
	if lease == 0 {
		return "", false
	}
	return strings.CutSuffix(name, LockKey("", lease))
}

// Permits returns how many holders a contender for a lock allows.
func (r *Record) Permits() uint64 { return max(r.Attributes.Flags, 1) }

const metaKeyFloor = 0x10

// AppendKeyFloorKey appends the key of the row with the revision below which the keys of a namespace
// count as compacted.
func AppendKeyFloorKey(dst []byte, tenant, namespace uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, SpaceMeta, metaKeyFloor), tenant), namespace)
}

// AppendKeyFloor appends the value of that row.
func AppendKeyFloor(dst []byte, revision uint64) []byte {
	return binary.AppendUvarint(append(dst, rowFormat), revision)
}

// DecodeKeyFloor reads the value of that row.
func DecodeKeyFloor(b []byte) (uint64, error) {
	c, err := rowCursor(b, "compacted revision")
	if err != nil {
		return 0, err
	}
	revision := c.uint64()
	return revision, c.endOf("compacted revision", len(b))
}
