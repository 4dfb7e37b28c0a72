package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"supercluster/region/record"
)

// ReadClock reads the state clock.
func ReadClock(r Reader) (record.Clock, error) {
	head, err := readHead(r)
	return head.Clock, err
}

// ReadLease reads one lease.
func ReadLease(r Reader, k record.LeaseKey) (record.Lease, bool, error) {
	key := record.AppendLeaseKey(make([]byte, 0, 24), k)
	b, found, err := r.Get(key)
	if err != nil || !found {
		return record.Lease{}, false, err
	}
	l, err := record.DecodeLease(key, b)
	return l, err == nil, err
}

// AllLeases calls fn with every lease of the region.
func AllLeases(r Reader, fn func(*record.Lease)) error {
	return scan(r, []byte{record.SpaceLeases}, []byte{record.SpaceLeases + 1}, func(key, value []byte) error {
		l, err := record.DecodeLease(key, value)
		if err == nil {
			fn(&l)
		}
		return err
	})
}

// Leases reads the leases of a namespace in the order of their IDs, starting at from. A limit of 0 reads all.
func Leases(r Reader, from record.LeaseKey, limit int) (leases []record.Lease, err error) {
	it, err := r.Scan(record.AppendLeaseKey(nil, from), record.PrefixSuccessor(record.AppendLeasePrefix(nil, from.Tenant, from.Namespace)), false)
	if err != nil {
		return nil, err
	}
	for err == nil && (limit <= 0 || len(leases) < limit) && it.Next() {
		var l record.Lease
		l, err = record.DecodeLease(it.Key(), it.Value())
		leases = append(leases, l)
	}
	return leases, cmp.Or(err, it.Close())
}

func countLeases(r Reader, tenant uint32) (n uint64, err error) {
	from := binary.BigEndian.AppendUint32([]byte{record.SpaceLeases}, tenant)
	err = scan(r, from, record.PrefixSuccessor(bytes.Clone(from)), func(_, _ []byte) error {
		n++
		return nil
	})
	return n, err
}

// LeaseKeys reads the keys that are attached to a lease, in order.
func LeaseKeys(r Reader, k record.LeaseKey) (names []string, err error) {
	from := record.AppendAttachedKey(nil, k, "")
	err = scan(r, from, record.PrefixSuccessor(bytes.Clone(from)), func(key, _ []byte) error {
		_, name, err := record.DecodeAttachedKey(key)
		names = append(names, name)
		return err
	})
	return names, err
}

// Locks reads the names of the locks of a namespace that have contenders, in order.
func Locks(r Reader, tenant, namespace uint32) (locks []string, err error) {
	from := record.AppendAttachedPrefix(nil, tenant, namespace)
	err = scan(r, from, record.PrefixSuccessor(bytes.Clone(from)), func(key, _ []byte) error {
		lease, name, err := record.DecodeAttachedKey(key)
		if lock, ok := record.LockOf(name, lease.ID); ok {
			locks = append(locks, lock)
		}
		return err
	})
	slices.Sort(locks)
	return slices.Compact(locks), err
}

// Queue is the contenders for a lock, in the order of their arrival. The create revision of a contender
// is its fencing token.
type Queue []record.Record

// ReadQueue reads the contenders for the lock that a key names, as of a revision; 0 is the newest. It
// skips other keys under the name, such as those of nested locks.
func ReadQueue(r Reader, lock record.Key, revision uint64) (q Queue, err error) {
	if err := checkRevision(r, lock.Shard, revision); err != nil {
		return nil, err
	}
	first := lock
	first.Name += "/"
	err = eachLive(r, first.Until(record.PrefixEnd(first.Name)), revision, func(key, row []byte) (bool, error) {
		head, err := record.DecodeVersionHead(row)
		if err != nil || head.Lease == 0 {
			return true, err
		}
		k, at, err := record.DecodeVersionKey(key)
		if err != nil || k.Name != record.LockKey(lock.Name, head.Lease) {
			return true, err
		}
		rec, err := ownedRecord(k, at, row)
		q = append(q, rec)
		return true, err
	})
	slices.SortStableFunc(q, func(a, b record.Record) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	return q, err
}

// Holders returns the contenders that hold the lock: the oldest ones, up to their number of permits. A
// contender that disagrees about that number holds the lock only once it is the oldest.
func (q Queue) Holders() Queue {
	n := 0
	for n < len(q) && uint64(n) < q[0].Permits() && q[n].Permits() == q[0].Permits() {
		n++
	}
	return q[:n]
}
