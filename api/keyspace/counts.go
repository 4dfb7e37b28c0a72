package keyspace

import (
	"cmp"
	"hash/maphash"
	"math"
	"sync"
)

// maxCountedSpan bounds the bytes of a span whose count is kept.
const maxCountedSpan = 4 << 10

// counts remembers how many keys remain after the pages of recent reads. Each page reports the number of
// all remaining keys, and counting them again for every page would take quadratic time.
type counts struct {
	seed  maphash.Seed
	mu    sync.Mutex
	slots [512]counted
}

// counted is the number of keys in a span, which never changes for a revision.
type counted struct {
	spanAt
	keys uint64
}

type spanAt struct {
	place
	Span
	revision uint64
}

func (c *counts) slot(s spanAt) *counted {
	return &c.slots[maphash.Comparable(c.seed, s)%uint64(len(c.slots))]
}

func (c *counts) get(s spanAt) (keys uint64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := c.slot(s)
	return slot.keys, slot.spanAt == s
}

func (c *counts) put(s spanAt, keys uint64) {
	if len(s.From)+len(s.To) > maxCountedSpan {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	*c.slot(s) = counted{s, keys}
}

// paged reports whether a read returns the first keys of its span, and counts the others.
func (r *Read) paged() bool {
	return r.Limit > 0 && r.Page == 0 && r.Order == ByKey && !r.Descending && !r.CountOnly && r.Candidates == 0 &&
		r.MinModify|r.MaxModify|r.MinCreate|r.MaxCreate == 0
}

// page runs a paged read outside a transaction.
func (c *counts) page(e *evaluation, r Read) (Result, error) {
	span := spanAt{e.place, r.Span, cmp.Or(r.Revision, e.before)}
	keys, known := c.get(span)
	if known {
		r.Page = math.MaxInt
	}
	result, err := e.read(&r)
	if err != nil {
		return Result{}, err
	}
	if known {
		result.Count = keys
	}
	if n := len(result.Records); result.More {
		span.From = result.Records[n-1].Key.Name + "\x00"
		c.put(span, result.Count-uint64(n))
	}
	return result, nil
}
