package store

import (
	"bytes"

	"supercluster/internal/base/tree"
	"supercluster/region/state"
)

// Ordered reads of an overlay merge its writes with the rows of the base.

// buildIndex builds the ordered index of the writes.
func (o *overlay) buildIndex() {
	if o.ordered != nil {
		return
	}
	less := func(a, b int32) bool { return bytes.Compare(o.keyOf(a), o.keyOf(b)) < 0 }
	o.ordered = tree.NewSet(less)
	for i := range o.writes {
		tree.Items(o.ordered).Set(int32(i + 1))
	}
}

// probeIndex represents the key that is looked for in the ordered index.
const probeIndex = 0

func (o *overlay) keyOf(i int32) []byte {
	if i == probeIndex {
		return o.probeKey
	}
	return o.writes[i-1].key
}

// nearest returns the first write at or after a key that is not a deletion, or with reverse the last one at or before
// it; nil if there is none.
func (o *overlay) nearest(key []byte, exclusive, reverse bool) *write {
	o.buildIndex()
	o.probeKey = key
	var found *write
	take := func(i int32) bool {
		w := &o.writes[i-1]
		if w.deleted || exclusive && bytes.Equal(w.key, key) {
			return true
		}
		found = w
		return false
	}
	if reverse {
		if key == nil {
			tree.Items(o.ordered).Reverse(take)
		} else {
			tree.Items(o.ordered).Descend(probeIndex, take)
		}
	} else {
		tree.Items(o.ordered).Ascend(probeIndex, take)
	}
	return found
}

// firstMerged implements First for any range.
func (o *overlay) firstMerged(from, to []byte) (key, value []byte, found bool, err error) {
	w := o.nearest(from, false, false)
	if w != nil && !within(w.key, from, to) {
		w = nil
	}
	for seek := from; ; seek = append(bytes.Clone(key), 0x00) {
		key, value, found, err = o.base.First(seek, to)
		if err != nil {
			return nil, nil, false, err
		}
		if !found || o.find(key) == nil {
			break
		}
	}
	if w != nil && (!found || bytes.Compare(w.key, key) < 0) {
		return w.key, w.value, true, nil
	}
	return key, value, found, nil
}

// Scan implements state.Reader.
func (o *overlay) Scan(from, to []byte, reverse bool) (state.Iterator, error) {
	from, to = bytes.Clone(from), bytes.Clone(to)
	base, err := o.base.scanShort(from, to, reverse)
	if err != nil {
		return nil, err
	}
	it := &mergedIterator{o: o, base: base, from: from, to: to, reverse: reverse}
	it.nextBase()
	it.written = o.nearest(it.start(), reverse && to != nil, reverse)
	return it, nil
}

// mergedIterator iterates over the base and the writes together. A row of the base that was written is skipped in
// favour of its write.
type mergedIterator struct {
	o        *overlay
	base     state.Iterator
	more     bool // base is at a row
	written  *write
	from, to []byte
	reverse  bool

	key, value []byte
	atBase     bool // key comes from base
	begun      bool
	done       bool
}

func (it *mergedIterator) start() []byte {
	if it.reverse {
		return it.to
	}
	return it.from
}

func (it *mergedIterator) nextBase() {
	for it.more = it.base.Next(); it.more && it.o.find(it.base.Key()) != nil; {
		it.more = it.base.Next()
	}
}

// Next implements state.Iterator.
func (it *mergedIterator) Next() bool {
	switch {
	case it.done:
		return false
	case !it.begun: // both are at their first row
		it.begun = true
	case it.atBase:
		it.nextBase()
	default:
		it.written = it.o.nearest(it.key, true, it.reverse)
	}
	if it.written != nil && !within(it.written.key, it.from, it.to) {
		it.written = nil
	}
	it.atBase = it.more
	if it.more && it.written != nil {
		it.atBase = bytes.Compare(it.base.Key(), it.written.key) < 0 != it.reverse
	}
	switch {
	case it.atBase:
		it.key, it.value = it.base.Key(), it.base.Value()
	case it.written != nil:
		it.key, it.value = it.written.key, it.written.value
	default:
		it.done = true
	}
	return !it.done
}

// Key implements state.Iterator.
func (it *mergedIterator) Key() []byte { return it.key }

// Value implements state.Iterator.
func (it *mergedIterator) Value() []byte { return it.value }

// Close implements state.Iterator.
func (it *mergedIterator) Close() error { return it.base.Close() }
