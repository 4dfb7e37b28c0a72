package record

import "encoding/binary"

const resultsFormat = 1

// Flags of a result.
const (
	resultDuplicate = 1 << 0
	resultTxn       = 1 << 1
	resultSucceeded = 1 << 2
	resultHome      = 1 << 3
	resultChanged   = 1 << 4
)

// AppendResults appends the encoded results of an entry, one for each operation.
func AppendResults(dst []byte, results []Result) []byte {
	dst = binary.AppendUvarint(append(dst, resultsFormat), uint64(len(results)))
	for i := range results {
		dst = appendResult(dst, &results[i])
	}
	return dst
}

func appendResult(dst []byte, r *Result) []byte {
	succeeded, away := r.Txn != nil && r.Txn.Succeeded, r.Home != [16]byte{}
	dst = append(dst, byte(r.Status),
		flag(r.Duplicate, resultDuplicate)|flag(r.Txn != nil, resultTxn)|flag(succeeded, resultSucceeded)|flag(away, resultHome)|
			flag(r.Txn != nil && r.Txn.Changed, resultChanged))
	dst = binary.AppendUvarint(dst, r.Revision)
	dst = binary.AppendUvarint(dst, uint64(r.ID))
	dst = appendString(dst, r.Detail)
	if away {
		dst = append(dst, r.Home[:]...)
	}
	if r.Txn == nil {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Txn.Ops)))
	for i := range r.Txn.Ops {
		op := &r.Txn.Ops[i]
		dst = binary.AppendUvarint(append(dst, flag(op.More, 1)), op.Count)
		dst = binary.AppendUvarint(dst, uint64(len(op.Records)))
		for j := range op.Records {
			dst = AppendRecord(dst, &op.Records[j])
		}
	}
	return dst
}

// SetExceededLimit notes the quota that has caused StatusQuota.
func (r *Result) SetExceededLimit(l Limit) { r.ID = uint32(l) + 1 }

// ExceededLimit returns the quota that has caused StatusQuota. A result from a node of release 0.5.0 does not have it.
func (r *Result) ExceededLimit() (l Limit, known bool) {
	return Limit(r.ID - 1), r.Status == StatusQuota && r.ID > 0 && r.ID <= uint32(LimitRequests)
}

// DecodeResults reads a result vector. Values point into b.
func DecodeResults(b []byte) ([]Result, error) {
	c := cursor{b: b}
	if format := c.uint8(); !c.bad && format != resultsFormat {
		return nil, errUnsupported("a result vector has format %d", format)
	}
	results := make([]Result, c.count(5))
	txns := make([]TxnResult, len(results))
	for i := range results {
		c.result(&results[i], &txns[i])
	}
	if !c.end() {
		return nil, errCorrupt("a result vector of %d bytes is malformed", len(b))
	}
	return results, nil
}

// result decodes a result. txn is the memory for a transaction's result.
func (c *cursor) result(r *Result, txn *TxnResult) {
	r.Status = Status(c.uint8())
	flags := c.uint8()
	r.Duplicate = flags&resultDuplicate != 0
	r.Revision = c.uint64()
	r.ID = c.uint32()
	r.Detail = c.string()
	if flags&resultHome != 0 {
		r.Home = c.id()
	}
	if flags&resultTxn == 0 {
		return
	}
	r.Txn, txn.Succeeded, txn.Changed = txn, flags&resultSucceeded != 0, flags&resultChanged != 0
	if n := c.count(3); n > 0 {
		r.Txn.Ops = make([]TxnOpResult, n)
	}
	for i := range r.Txn.Ops {
		op := &r.Txn.Ops[i]
		op.More = c.uint8() != 0
		op.Count = c.uint64()
		if n := c.count(minRecordSize); n > 0 {
			op.Records = make([]Record, n)
		}
		for j := range op.Records {
			op.Records[j] = c.record()
		}
	}
}

// minRecordSize is the size of a record without name and value, in bytes.
const minRecordSize = 6 + 1 + 1 + 4

// AppendRecord appends a whole record: key, modify revision, then the length and bytes of its version row.
func AppendRecord(dst []byte, r *Record) []byte {
	dst = appendCompactKey(dst, r.Key)
	dst = binary.AppendUvarint(dst, r.ModifyRevision)
	var small [256]byte
	row := AppendVersion(small[:0], r, 0)
	return appendBytes(dst, row)
}

// DecodeRecord decodes a record from the beginning of b and returns the rest. The value points into b.
func DecodeRecord(b []byte) (r Record, rest []byte, err error) {
	c := cursor{b: b}
	if r = c.record(); c.bad {
		return Record{}, nil, errCorrupt("a record is malformed")
	}
	return r, c.b, nil
}

// SkipRecord returns only the kind of the record at the beginning of b, and the rest.
func SkipRecord(b []byte) (kind Kind, rest []byte, ok bool) {
	c := cursor{b: b}
	for range 3 { // shard, tenant and namespace
		c.uint64()
	}
	kind = Kind(c.uint64())
	c.uint64() // scope
	c.bytes()  // name
	c.uint64() // revision
	c.bytes()
	return kind, c.b, !c.bad
}

func (c *cursor) record() (r Record) {
	r.Key = c.compactKey()
	r.ModifyRevision = c.uint64()
	row := c.bytes()
	if c.bad {
		return Record{}
	}
	if _, err := DecodeVersion(row, &r); err != nil {
		c.fail()
		return Record{}
	}
	return r
}

func appendCompactKey(dst []byte, k Key) []byte {
	return appendString(appendCompactHeader(dst, k.Shard, k.Tenant, k.Namespace, k.Kind, k.Scope), k.Name)
}

func appendCompactHeader(dst []byte, shard, tenant, namespace uint32, kind Kind, scope uint32) []byte {
	dst = binary.AppendUvarint(dst, uint64(shard))
	dst = binary.AppendUvarint(dst, uint64(tenant))
	dst = binary.AppendUvarint(dst, uint64(namespace))
	dst = binary.AppendUvarint(dst, uint64(kind))
	return binary.AppendUvarint(dst, uint64(scope))
}

func (c *cursor) compactKey() Key {
	return Key{
		Shard: c.uint32(), Tenant: c.uint32(), Namespace: c.uint32(), Kind: Kind(c.uint16()), Scope: c.uint32(),
		Name: c.string(),
	}
}
