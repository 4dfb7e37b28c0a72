package keyspace

import (
	"cmp"

	"supercluster/region/record"
)

// A write must not fail after it has been applied. So a transaction whose results may not fit into a response is measured
// before it is proposed.

// Truncating returns a space for an API that can mark results as truncated. The results of a write are limited to a number of bytes.
// If they exceed it only after the measurement, the write succeeds without some of them.
func (s Space) Truncating(bytes int) Space {
	s.truncateAt = bytes
	return s
}

// room returns the size that the results of a write may have.
func (s Space) room() int { return cmp.Or(s.truncateAt, MaxResultBytes) }

// mayOverflow reports whether the results of a transaction could be too large, given the greatest size of a key and its value, or
// whether it reads so many ranges that they count toward maxExaminedRows.
func (s Space) mayOverflow(t *Txn) bool {
	left := s.room() / (record.MaxImportBytes + record.ReadOverhead)
	scans := 0
	return t.any(func(op Op) bool {
		if op.Read != nil && !op.Read.Single() {
			scans++
		}
		switch r := op.Read; {
		case r != nil && r.CountOnly:
		case r != nil && r.Single(), op.Put != nil && op.Put.Previous, op.Delete != nil && op.Delete.Previous && op.Delete.Single():
			left--
		case r != nil && r.Limit > 0:
			left -= r.Limit
		case r != nil, op.Delete != nil && op.Delete.Previous:
			return true
		}
		return left < 0 || scans > record.FreeScans
	})
}
