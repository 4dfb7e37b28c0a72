package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"supercluster/region/record"
)

// joinsQueue reports whether a put turns an existing key into a contender for a lock. The key then counts as
// newly created, because its former create revision would place it ahead of the holder.
func joinsQueue(op *record.TxnOp, before *version) bool {
	if op.IgnoreLease || op.Lease == before.head.Lease {
		return false
	}
	_, contends := record.LockOf(op.Key.Name, op.Lease)
	return contends
}

// eachContender calls fn with the contenders for the locks in a range, by the name of the lock, until fn returns false.
func eachContender(r Reader, locks record.Range, fn func(lock string, lease uint64) bool) error {
	from, to := record.ContenderBounds(locks)
	if bytes.Compare(from, to) >= 0 {
		return nil
	}
	it, err := r.Scan(from, to, false)
	if err != nil {
		return err
	}
	for it.Next() {
		if lock, lease, err := record.DecodeContenderKey(it.Key()); err != nil || !fn(lock.Name, lease) {
			return cmp.Or(err, it.Close())
		}
	}
	return it.Close()
}

// Locks reads the first limit names in a range of the locks that have contenders, in order.
func Locks(r Reader, names record.Range, limit int) (locks []string, err error) {
	err = eachContender(r, names, func(lock string, _ uint64) bool {
		if len(locks) < limit && (len(locks) == 0 || locks[len(locks)-1] != lock) {
			locks = append(locks, lock)
		}
		return len(locks) < limit
	})
	return locks, err
}

// Queue is the contenders for a lock, in the order of their arrival. The create revision of a contender
// is its fencing token.
type Queue []record.Record

// ReadQueue reads the contenders for the lock that a key names, as of a revision; 0 is the newest. It
// skips other keys under the name, such as those of nested locks.
func ReadQueue(r Reader, lock record.Key, revision uint64) (Queue, error) {
	return readQueue(r, lock, revision, false)
}

func readQueue(r Reader, lock record.Key, revision uint64, keysOnly bool) (q Queue, err error) {
	add := func(key, row []byte) (bool, error) {
		head, err := record.DecodeVersionHead(row)
		if err != nil || head.Lease == 0 {
			return true, err
		}
		k, at, err := record.DecodeVersionKey(key)
		if err != nil || k.Name != record.LockKey(lock.Name, head.Lease) {
			return true, err
		}
		rec, err := rangeRecord(k, at, row, keysOnly)
		q = append(q, rec)
		return true, err
	}
	if revision == 0 {
		err = eachContenderRow(r, lock, add)
	} else if err = checkRevision(r, lock.Shard, revision); err == nil {
		first := lock
		first.Name += "/"
		err = eachLive(r, first.Until(record.PrefixEnd(first.Name)), revision, add)
	}
	slices.SortFunc(q, func(a, b record.Record) int {
		return cmp.Or(cmp.Compare(a.CreateRevision, b.CreateRevision), strings.Compare(a.Key.Name, b.Key.Name))
	})
	return q, err
}

// eachContenderRow calls fn with the newest row of each current contender for a lock. It reads neither the
// tombstones of former contenders nor other keys under the name.
func eachContenderRow(r Reader, lock record.Key, fn func(key, row []byte) (bool, error)) error {
	var leases []uint64
	err := eachContender(r, lock.Until(lock.Name+"\x00"), func(_ string, lease uint64) bool {
		leases = append(leases, lease)
		return true
	})
	if err != nil {
		return err
	}
	for _, lease := range leases {
		from := record.AppendVersionPrefix(nil, record.KVKey(lock.Tenant, lock.Namespace, record.LockKey(lock.Name, lease)))
		key, row, found, err := r.First(from, record.PrefixSuccessor(bytes.Clone(from)))
		if found {
			_, err = fn(key, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
