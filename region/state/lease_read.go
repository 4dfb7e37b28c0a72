package state

import (
	"bytes"
	"cmp"
	"encoding/binary"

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
