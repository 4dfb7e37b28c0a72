package record

import "encoding/binary"

// Grant creates a lease.
type Grant struct {
	Lease LeaseKey
	// TTL is in nanoseconds.
	TTL     int64
	Release bool
	Owner   string
	// Session is set for the lease of a session.
	Session *Session
}

// Session is the part of a Grant that creates the record of a session.
type Session struct {
	ID string
	// LockDelay is for how many nanoseconds after the session's end its keys cannot be acquired.
	LockDelay int64
	Value     []byte
	Writer    Writer
}

// Revoke ends a lease, and deletes or detaches its keys in one revision.
type Revoke struct {
	Lease LeaseKey
	// Term is set for an expiry. It then takes effect only if that term owns the state clock and the
	// lease has this Generation.
	Term       uint64
	Generation uint64
	Writer     Writer
	Trace      Trace
}

// Renew moves the deadlines of leases, if Term owns the state clock. It skips leases that have ended.
type Renew struct {
	Term   uint64
	Leases []LeaseKey
}

// CompactKeys makes the history of the kind kv before a revision unreadable in one namespace. It frees
// no space: only Compact, which applies to all tenants, does.
type CompactKeys struct {
	Tenant    uint32
	Namespace uint32
	Revision  uint64
}

// MaxRevision bounds Advance, so that revisions stay exact in clients that read them as floating point.
const MaxRevision = 1 << 52

// Advance raises the data revision to Revision with a commit that has no events. A lower Revision has
// no effect.
type Advance struct {
	Revision uint64
	Writer   Writer
}

// Keyspace reports whether the operation concerns leases or the history of keys. Its result has the data
// revision.
func (op *Op) Keyspace() bool {
	return op.Type >= OpGrant && op.Type <= OpAdvance || op.Type == OpRestored
}

// KeyspaceBytes returns an upper estimate of the encoded size of such an operation's body.
func (op *Op) KeyspaceBytes() int {
	const overhead, leaseKey = 128, 2*binary.MaxVarintLen32 + binary.MaxVarintLen64
	switch {
	case op.Grant != nil && op.Grant.Session != nil:
		s := op.Grant.Session
		return 2*overhead + len(op.Grant.Owner) + len(s.ID) + len(s.Value) + s.Writer.bytes()
	case op.Grant != nil:
		return overhead + len(op.Grant.Owner)
	case op.Revoke != nil:
		return overhead + op.Revoke.Writer.bytes()
	case op.Renew != nil:
		return overhead + leaseKey*len(op.Renew.Leases)
	case op.Advance != nil:
		return overhead + op.Advance.Writer.bytes()
	default:
		return 0
	}
}

func appendLeaseRef(dst []byte, k LeaseKey) []byte {
	return appendNumbers(dst, []uint64{uint64(k.Tenant), uint64(k.Namespace), k.ID})
}

func (c *cursor) leaseRef() LeaseKey {
	return LeaseKey{Tenant: c.uint32(), Namespace: c.uint32(), ID: c.uint64()}
}

// AppendLeaseKeys appends a list of leases.
func AppendLeaseKeys(dst []byte, keys []LeaseKey) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(keys)))
	for _, k := range keys {
		dst = appendLeaseRef(dst, k)
	}
	return dst
}

// DecodeLeaseKeys reads a list of leases.
func DecodeLeaseKeys(b []byte) ([]LeaseKey, error) {
	c := cursor{b: b}
	keys := c.leaseRefs()
	return keys, c.endOf("lease list", len(b))
}

func (c *cursor) leaseRefs() (keys []LeaseKey) {
	if n := c.count(3); n > 0 {
		keys = make([]LeaseKey, n)
	}
	for i := range keys {
		keys[i] = c.leaseRef()
	}
	return keys
}

// appendKeyspaceOp appends the body of an operation, and returns false if it has none of its type.
func appendKeyspaceOp(dst []byte, op *Op) ([]byte, bool) {
	switch {
	case op.Type == OpGrant && op.Grant != nil:
		return appendGrant(dst, op.Grant), true
	case op.Type == OpRevoke && op.Revoke != nil:
		dst = appendNumbers(appendLeaseRef(dst, op.Revoke.Lease), []uint64{op.Revoke.Term, op.Revoke.Generation})
		return appendOptionalTrace(appendWriter(dst, &op.Revoke.Writer), &op.Revoke.Trace), true
	case op.Type == OpRenew && op.Renew != nil:
		return AppendLeaseKeys(binary.AppendUvarint(dst, op.Renew.Term), op.Renew.Leases), true
	case op.Type == OpCompactKeys && op.CompactKeys != nil:
		b := op.CompactKeys
		return appendNumbers(dst, []uint64{uint64(b.Tenant), uint64(b.Namespace), b.Revision}), true
	case (op.Type == OpAdvance || op.Type == OpRestored) && op.Advance != nil:
		return appendWriter(binary.AppendUvarint(dst, op.Advance.Revision), &op.Advance.Writer), true
	default:
		return dst, false
	}
}

func appendGrant(dst []byte, g *Grant) []byte {
	dst = binary.AppendVarint(appendLeaseRef(dst, g.Lease), g.TTL)
	dst = appendString(append(dst, flag(g.Release, leaseRelease)|flag(g.Session != nil, leaseSession)), g.Owner)
	if s := g.Session; s != nil {
		dst = appendWriter(appendBytes(binary.AppendVarint(appendString(dst, s.ID), s.LockDelay), s.Value), &s.Writer)
	}
	return dst
}

func (c *cursor) grant() *Grant {
	g := &Grant{Lease: c.leaseRef(), TTL: c.int64()}
	flags := c.uint8()
	if g.Release, g.Owner = flags&leaseRelease != 0, c.string(); flags&leaseSession != 0 {
		g.Session = &Session{ID: c.string(), LockDelay: c.int64(), Value: c.bytes(), Writer: c.writer()}
	}
	return g
}

// keyspaceOp decodes the body of an operation for which Keyspace is true.
func (c *cursor) keyspaceOp(op *Op) {
	switch op.Type {
	case OpGrant:
		op.Grant = c.grant()
	case OpRevoke:
		op.Revoke = &Revoke{Lease: c.leaseRef(), Term: c.uint64(), Generation: c.uint64(), Writer: c.writer(), Trace: c.optionalTrace()}
	case OpRenew:
		op.Renew = &Renew{Term: c.uint64(), Leases: c.leaseRefs()}
	case OpCompactKeys:
		op.CompactKeys = &CompactKeys{Tenant: c.uint32(), Namespace: c.uint32(), Revision: c.uint64()}
	default:
		op.Advance = &Advance{Revision: c.uint64(), Writer: c.writer()}
	}
}
