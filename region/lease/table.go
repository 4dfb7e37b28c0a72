package lease

import (
	"container/heap"

	"supercluster/region/record"
)

// entry is the leader's memory of one lease. Times are in nanoseconds.
type entry struct {
	key        record.LeaseKey
	generation uint64
	ttl        int64
	// deadline is the stored one, on the state clock.
	deadline int64
	// due is when the lease expires, on the leader's clock.
	due int64
	// index is the position in the table's heap, or expiring.
	index int32
	// renewing is set while the lease waits for the next renewal.
	renewing bool
}

// expiring marks a lease whose expiry has been decided. No keep-alive can save it.
const expiring = -1

// table holds the leases by key and by due time.
type table struct {
	byKey map[record.LeaseKey]*entry
	byDue dueHeap
}

func (t *table) add(l *record.Lease, due int64) {
	t.remove(l.LeaseKey)
	e := &entry{key: l.LeaseKey, generation: l.Generation, ttl: l.TTL, deadline: l.Deadline, due: due}
	t.byKey[e.key] = e
	heap.Push(&t.byDue, e)
}

func (t *table) remove(k record.LeaseKey) {
	if e := t.live(k); e != nil {
		heap.Remove(&t.byDue, int(e.index))
	}
	delete(t.byKey, k)
}

// live returns a lease, or nil if it does not exist or is expiring.
func (t *table) live(k record.LeaseKey) *entry {
	if e := t.byKey[k]; e != nil && e.index != expiring {
		return e
	}
	return nil
}

// touch restarts the TTL of a live lease.
func (t *table) touch(e *entry, now int64) {
	e.due = record.Later(now, e.ttl)
	heap.Fix(&t.byDue, int(e.index))
}

// takeDue marks at most limit overdue leases as expiring, and returns them.
func (t *table) takeDue(now int64, limit int) (due []*entry) {
	for len(due) < limit && len(t.byDue) > 0 && t.byDue[0].due <= now {
		due = append(due, t.byDue[0])
		heap.Pop(&t.byDue)
	}
	return due
}

type dueHeap []*entry

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].due < h[j].due }

func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = int32(i), int32(j)
}

func (h *dueHeap) Push(x any) {
	e := x.(*entry)
	e.index = int32(len(*h))
	*h = append(*h, e)
}

func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last], *h, e.index = nil, (*h)[:last], expiring
	return e
}
