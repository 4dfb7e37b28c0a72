package record_test

import (
	"encoding/binary"
	"math"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

var goldenLease = record.LeaseKey{Tenant: 2, Namespace: 3, ID: 0x694d77aa9e38260f}

type namedOp struct {
	name string
	op   record.Op
}

func txnOp(t record.Txn) record.Op {
	t.Shard = record.ShardData
	return record.Op{Type: record.OpTxn, Txn: &t}
}

// keyspaceOps returns one operation for each form that keys and leases add.
func keyspaceOps() []namedOp {
	kv := record.KVKey(2, 3, "a\x00")
	compare := func(c record.Compare) record.Op {
		c.Operator = record.CompareEqual
		return txnOp(record.Txn{Compare: []record.Compare{c}})
	}
	return []namedOp{
		{"grant", record.Op{Type: record.OpGrant, Grant: &record.Grant{Lease: goldenLease, TTL: 10e9, Release: true, Owner: "ada"}}},
		{"revoke", record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: goldenLease, Writer: goldenWriter, Trace: goldenTrace}}},
		{"expire", record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: goldenLease, Term: 7, Generation: 300}}},
		{"renew", record.Op{Type: record.OpRenew, Renew: &record.Renew{Term: 7, Leases: []record.LeaseKey{goldenLease, {Tenant: 1, Namespace: 1, ID: 1}}}}},
		{"compact-keys", record.Op{Type: record.OpCompactKeys, CompactKeys: &record.CompactKeys{Tenant: 2, Namespace: 3, Revision: 300}}},
		{"advance", record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: 1 << 40, Writer: goldenWriter}}},
		{"put-kv", txnOp(record.Txn{Then: []record.TxnOp{{Type: record.TxnPut, Key: kv, Value: []byte{0}, Lease: goldenLease.ID}}})},
		{"delete-kv-range", txnOp(record.Txn{Else: []record.TxnOp{{Type: record.TxnDeleteRange, Range: kv.Until("b")}}})},
		{"compare-kv", compare(record.Compare{Key: kv, Target: record.CompareLease, Number: 5})},
		{"compare-range", compare(record.Compare{Key: goldenKey, Target: record.CompareVersion, Ranged: true, To: "x"})},
		{"compare-lock", compare(record.Compare{Key: goldenKey, Target: record.CompareLock, Number: 300})},
		{"nested", txnOp(record.Txn{Then: []record.TxnOp{{Type: record.TxnNested, Txn: &record.Txn{
			Compare: []record.Compare{{Key: goldenKey, Target: record.CompareVersion, Operator: record.CompareLess, Number: 2}},
			Else:    []record.TxnOp{{Type: record.TxnDelete, Key: goldenKey}},
		}}}})},
		{"grant-session", record.Op{Type: record.OpGrant, Grant: &record.Grant{
			Lease: record.LeaseKey{Tenant: 2, Namespace: 3, ID: record.SessionLease("id")}, TTL: 20e9, Owner: "ada",
			Session: &record.Session{ID: "id", LockDelay: 15e9, Value: []byte("{}"), Writer: goldenWriter},
		}}},
		{"step", txnOp(record.Txn{Then: []record.TxnOp{{
			Type: record.TxnStep, Verb: record.StepAcquire, Key: kv, Index: 300, Value: []byte{0}, Attributes: record.Attributes{Flags: 1 << 63, Session: "id"},
		}}})},
	}
}

func genLeaseKey() *rapid.Generator[record.LeaseKey] {
	return rapid.Custom(func(t *rapid.T) record.LeaseKey {
		return record.LeaseKey{Tenant: rapid.Uint32().Draw(t, "tenant"), Namespace: rapid.Uint32().Draw(t, "namespace"), ID: rapid.Uint64().Draw(t, "id")}
	})
}

func genKeyspaceOp(t *rapid.T, op *record.Op) {
	lease, n, writer := genLeaseKey().Draw(t, "lease"), rapid.Uint64().Draw(t, "n"), genWriter().Draw(t, "writer")
	switch op.Type {
	case record.OpGrant:
		op.Grant = &record.Grant{Lease: lease, TTL: int64(n), Release: rapid.Bool().Draw(t, "release"), Owner: writer.Actor}
		if rapid.Bool().Draw(t, "session") {
			op.Grant.Session = &record.Session{ID: genName().Draw(t, "session ID"), LockDelay: int64(n), Value: genBytes().Draw(t, "value"), Writer: writer}
		}
	case record.OpRevoke:
		op.Revoke = &record.Revoke{Lease: lease, Term: n, Generation: rapid.Uint64().Draw(t, "generation"), Writer: writer, Trace: genTrace().Draw(t, "trace")}
	case record.OpRenew:
		op.Renew = &record.Renew{Term: n, Leases: append([]record.LeaseKey(nil), rapid.SliceOfN(genLeaseKey(), 0, 30).Draw(t, "leases")...)}
	case record.OpCompactKeys:
		op.CompactKeys = &record.CompactKeys{Tenant: lease.Tenant, Namespace: lease.Namespace, Revision: n}
	default:
		op.Advance = &record.Advance{Revision: n, Writer: writer}
	}
}

func TestKeyspaceOps_RequireLevel6(t *testing.T) {
	for _, o := range keyspaceOps() {
		if got := o.op.Level(); got != record.LevelHardened {
			t.Errorf("%s requires level %d", o.name, got)
		}
	}
}

func TestKeyspaceBytes_CoversTheEncoding(t *testing.T) {
	empty, err := record.AppendEntry(nil, &record.Entry{Level: 1})
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		op := record.Op{Type: rapid.SampledFrom([]record.OpType{record.OpGrant, record.OpRevoke, record.OpRenew, record.OpAdvance}).Draw(t, "type")}
		genKeyspaceOp(t, &op)
		b, err := record.AppendEntry(nil, oneOp(op))
		if size := len(b) - len(empty); err != nil || size > op.KeyspaceBytes() {
			t.Fatalf("%d bytes were estimated as %d: %v", size, op.KeyspaceBytes(), err)
		}
	})
}

func TestLeaseRows_RoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := record.Lease{
			LeaseKey: genLeaseKey().Draw(t, "key"), TTL: rapid.Int64().Draw(t, "ttl"), Deadline: rapid.Int64().Draw(t, "deadline"),
			Generation: rapid.Uint64().Draw(t, "generation"), Release: rapid.Bool().Draw(t, "release"),
			Keys: rapid.Uint64().Draw(t, "keys"), Owner: genName().Draw(t, "owner"),
		}
		key, row := record.AppendLeaseKey(nil, l.LeaseKey), record.AppendLease(nil, &l)
		got, err := record.DecodeLease(key, row)
		equal(t, "lease", got, l, err)
		if _, err := record.DecodeLease(key, row[:rapid.IntRange(0, len(row)-1).Draw(t, "cut")]); err == nil {
			t.Fatal("a truncated row was decoded")
		}
		lease, name, err := record.DecodeAttachedKey(record.AppendAttachedKey(nil, l.LeaseKey, l.Owner))
		equal(t, "attachment", []any{lease, name}, []any{l.LeaseKey, l.Owner}, err)

		lock, ok := record.LockOf(record.LockKey(l.Owner, l.ID), l.ID)
		if ok != (l.ID != 0) || ok && lock != l.Owner {
			t.Fatalf("the lock is %q, %v", lock, ok)
		}
	})
}

func nested(depth int) record.Op {
	var txn record.Txn
	for range depth {
		inner := txn
		txn = record.Txn{Then: []record.TxnOp{{Type: record.TxnNested, Txn: &inner}}}
	}
	return txnOp(txn)
}

func TestNesting_IsBounded(t *testing.T) {
	deepest := oneOp(nested(record.MaxNesting))
	b, err := record.AppendEntry(nil, deepest)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := record.DecodeEntry(b); err != nil || !reflect.DeepEqual(got.Ops, deepest.Ops) {
		t.Errorf("the deepest transaction was not decoded: %v", err)
	}
	if _, err := record.AppendEntry(nil, oneOp(nested(record.MaxNesting+1))); !fault.Is(err, fault.TooLarge) {
		t.Errorf("encoding one more level: %v", err)
	}
	// Wrap the lists in one more level by hand: no comparison, one nested operation, and an empty else-list.
	const lengthAt, listsAt, tail = 4 + 5 + 1 + 1, 4 + 5 + 1 + 5 + 3 + 1, 3 + 1 + 4
	deeper := append(append([]byte{}, b[:listsAt]...), 0, 1, byte(record.TxnNested), 0)
	deeper = append(append(append(deeper, b[listsAt:len(b)-tail]...), 0), b[len(b)-tail:]...)
	binary.LittleEndian.PutUint32(deeper[lengthAt:], binary.LittleEndian.Uint32(b[lengthAt:])+5)
	if _, err := record.DecodeEntry(reseal(deeper)); !fault.Is(err, fault.Corrupt) {
		t.Errorf("decoding one more level: %v", err)
	}
}

func TestAppendEntry_RejectsMalformedKeyspaceOps(t *testing.T) {
	for name, op := range map[string]record.Op{
		"no body":         {Type: record.OpGrant, Revoke: &record.Revoke{}},
		"no nested txn":   txnOp(record.Txn{Then: []record.TxnOp{{Type: record.TxnNested}}}),
		"ranged lock":     txnOp(record.Txn{Compare: []record.Compare{{Target: record.CompareLock, Operator: record.CompareEqual, Ranged: true}}}),
		"ordering a lock": txnOp(record.Txn{Compare: []record.Compare{{Target: record.CompareLock, Operator: record.CompareLess}}}),
	} {
		if _, err := record.AppendEntry(nil, oneOp(op)); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLater_DoesNotOverflow(t *testing.T) {
	if got := record.Later(1e18, record.MaxLeaseTTL); got != math.MaxInt64 {
		t.Errorf("got %d", got)
	}
}
