package record

import (
	"encoding/binary"
	"math"
	"strconv"
)

// Limits of leases. Times are in nanoseconds.
const (
	// MaxLeaseTTL is etcd's limit, about 285 years.
	MaxLeaseTTL = int64(9e18)
	// MinLeaseSlack and MaxLeaseSlack bound the time by which a stored deadline exceeds the TTL.
	MinLeaseSlack = int64(2e9)
	MaxLeaseSlack = int64(600e9)
	// MaxRenewals bounds the leases of one Renew.
	MaxRenewals = 20_000
	// MaxLeaseNameBytes bounds the names of a lease's keys together, which its end holds in memory.
	MaxLeaseNameBytes = 4 << 20
	// MaxReleaseKeys and MaxReleaseValue bound the keys of a lease that releases them, and the size of each value,
	// because its end rewrites them.
	MaxReleaseKeys  = 64
	MaxReleaseValue = 256 << 10
	// MaxHeldBytes replaces these two for a session that releases its keys. It bounds their stored size together.
	MaxHeldBytes = 16 << 20
)

// Flags of a grant and of a lease's row.
const (
	leaseRelease = 1 << 0
	leaseSession = 1 << 1
)

// LeaseKey identifies a lease. Clients may choose IDs, so each namespace has its own.
type LeaseKey struct {
	Tenant    uint32
	Namespace uint32
	ID        uint64
}

// Lease is the replicated state of a lease. It has no revision and no history.
type Lease struct {
	LeaseKey
	// TTL is in nanoseconds.
	TTL int64
	// Deadline is a time of the state clock. No acknowledged keep-alive has promised a later one.
	Deadline int64
	// Generation distinguishes leases that had the same ID. It is the log index of the grant.
	Generation uint64
	// Release detaches the keys when the lease ends, instead of deleting them.
	Release bool
	// Keys is the number of attached keys.
	Keys uint64
	// NameBytes is the total length of their names.
	NameBytes uint64
	// Owner is the caller that was granted the lease, for display only.
	Owner string
	// Session is the ID of the session that the lease belongs to, if any. Only such a lease has a LockDelay in
	// nanoseconds, and HeldBytes, the stored size of its keys.
	Session   string
	LockDelay int64
	HeldBytes uint64
}

// LeaseSlack returns the time for which keep-alives can be acknowledged without a write.
func LeaseSlack(ttl int64) int64 { return min(max(ttl, MinLeaseSlack), MaxLeaseSlack) }

// Later returns the time d after t, or the latest possible time if that overflows. d must not be negative.
func Later(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}

// LeaseHex returns a lease ID as etcd's clients print it.
func LeaseHex(id uint64) string { return strconv.FormatInt(int64(id), 16) }

// LeaseChangeType says what happened to a lease.
type LeaseChangeType uint8

// The changes of a lease.
const (
	LeaseGranted LeaseChangeType = iota + 1
	LeaseRenewed
	LeaseEnded
)

// LeaseChange is a change that the leader must know about to expire leases.
type LeaseChange struct {
	Type  LeaseChangeType
	Lease Lease
}

// AppendLeasePrefix appends the prefix of the row keys of a namespace's leases.
func AppendLeasePrefix(dst []byte, tenant, namespace uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, SpaceLeases), tenant), namespace)
}

// AppendLeaseKey appends the key of a lease's row.
func AppendLeaseKey(dst []byte, k LeaseKey) []byte {
	return binary.BigEndian.AppendUint64(AppendLeasePrefix(dst, k.Tenant, k.Namespace), k.ID)
}

// AppendLease appends the value of a lease's row.
func AppendLease(dst []byte, l *Lease) []byte {
	dst = append(dst, rowFormat, flag(l.Release, leaseRelease)|flag(l.Session != "", leaseSession))
	dst = binary.AppendVarint(binary.AppendVarint(dst, l.TTL), l.Deadline)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, l.Generation), l.Keys)
	dst = appendString(binary.AppendUvarint(dst, l.NameBytes), l.Owner)
	if l.Session != "" {
		dst = binary.AppendUvarint(binary.AppendVarint(appendString(dst, l.Session), l.LockDelay), l.HeldBytes)
	}
	return dst
}

const leaseKeySize = 1 + 4 + 4 + 8

func decodeLeaseKey(b []byte) LeaseKey {
	return LeaseKey{Tenant: binary.BigEndian.Uint32(b[1:]), Namespace: binary.BigEndian.Uint32(b[5:]), ID: binary.BigEndian.Uint64(b[9:])}
}

// DecodeLease reads the row of a lease.
func DecodeLease(key, value []byte) (Lease, error) {
	if len(key) != leaseKeySize || key[0] != SpaceLeases {
		return Lease{}, errCorrupt("not a lease key")
	}
	c, err := rowCursor(value, "lease")
	if err != nil {
		return Lease{}, err
	}
	flags := c.uint8()
	l := Lease{
		LeaseKey: decodeLeaseKey(key), Release: flags&leaseRelease != 0, TTL: c.int64(), Deadline: c.int64(),
		Generation: c.uint64(), Keys: c.uint64(), NameBytes: c.uint64(), Owner: c.string(),
	}
	if flags&leaseSession != 0 {
		l.Session, l.LockDelay, l.HeldBytes = c.string(), c.int64(), c.uint64()
	}
	return l, c.endOf("lease", len(value))
}

// AppendAttachedPrefix appends the prefix of the rows that attach keys to the leases of a namespace.
func AppendAttachedPrefix(dst []byte, tenant, namespace uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, SpaceLeaseKeys), tenant), namespace)
}

// AppendAttachedKey appends the key of the row that attaches a key to a lease. Its value is Mark. With
// an empty name, it is the prefix of all such rows of the lease.
func AppendAttachedKey(dst []byte, k LeaseKey, name string) []byte {
	return append(binary.BigEndian.AppendUint64(AppendAttachedPrefix(dst, k.Tenant, k.Namespace), k.ID), name...)
}

// DecodeAttachedKey reads the key of a row that attaches a key to a lease.
func DecodeAttachedKey(b []byte) (k LeaseKey, name string, err error) {
	if len(b) < leaseKeySize || b[0] != SpaceLeaseKeys {
		return LeaseKey{}, "", errCorrupt("not the key of a lease attachment")
	}
	return decodeLeaseKey(b), string(b[leaseKeySize:]), nil
}

// AppendContenderKey appends the key of the row that lists a lease as a contender for a lock. Its value is Mark.
// The rows are in the order of the locks' names.
func AppendContenderKey(dst []byte, lock Key, lease uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendKey(append(dst, SpaceLocks), lock), lease)
}

// ContenderBounds returns the bounds of the rows of the contenders for the locks in a range.
func ContenderBounds(locks Range) (from, to []byte) {
	from, to = RangeBounds(locks)
	from[0], to[0] = SpaceLocks, SpaceLocks
	return from, to
}

// DecodeContenderKey reads the key of a contender's row.
func DecodeContenderKey(b []byte) (lock Key, lease uint64, err error) {
	if len(b) > 0 && b[0] == SpaceLocks {
		if lock, rest, err := DecodeKey(b[1:]); err == nil && len(rest) == 8 {
			return lock, binary.BigEndian.Uint64(rest), nil
		}
	}
	return Key{}, 0, errCorrupt("not the key of a contender")
}
