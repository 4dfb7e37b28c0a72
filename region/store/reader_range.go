package store

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"supercluster/region/record"
	"supercluster/region/state"
)

// scanShort is Scan for a reader that makes many short scans of records, as each registration does between its checks.
// They share an iterator, which reaches a range shortly after the previous one without another search. The caller must
// not change from and to during the scan.
func (r *reader) scanShort(from, to []byte, reverse bool) (_ state.Iterator, err error) {
	if r.ranges.open || reverse || to == nil || len(from) == 0 || from[0] != record.SpaceVersions {
		return r.Scan(from, to, reverse)
	}
	it := &r.ranges
	if it.iter == nil {
		if it.iter, err = r.rows.NewIter(nil); err != nil {
			return nil, diskFault(err, "cannot read rows")
		}
	}
	*it = rangeIterator{iter: it.iter, from: from, to: to, open: true}
	return it, nil
}

// rangeIterator implements state.Iterator on an iterator without bounds.
type rangeIterator struct {
	iter     *pebble.Iterator
	from, to []byte // from is nil after the first row
	open     bool
	value    []byte
	err      error
}

func (it *rangeIterator) Next() bool {
	var at pebble.IterValidityState
	switch {
	case it.err != nil:
		return false
	case it.from != nil:
		at, it.from = it.iter.SeekGEWithLimit(it.from, it.to), nil
	default:
		at = it.iter.NextWithLimit(it.to)
	}
	// The limit stops Pebble among deleted rows, but it may return a row beyond it.
	if at != pebble.IterValid || bytes.Compare(it.iter.Key(), it.to) >= 0 {
		it.err = it.iter.Error()
		return false
	}
	it.value, it.err = it.iter.ValueAndErr()
	return it.err == nil
}

func (it *rangeIterator) Key() []byte   { return it.iter.Key() }
func (it *rangeIterator) Value() []byte { return it.value }

func (it *rangeIterator) Close() error {
	it.open = false
	return diskFault(it.err, "cannot read rows")
}
