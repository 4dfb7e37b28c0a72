package state

import (
	"bytes"

	"supercluster/internal/base/tree"
)

// Memory is an in-memory KV for tests and simulations.
type Memory struct {
	rows *tree.Set[row]
}

type row struct{ key, value []byte }

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	less := func(a, b row) bool { return bytes.Compare(a.key, b.key) < 0 }
	return &Memory{rows: tree.NewSet(less)}
}

// Snapshot returns a copy that later writes do not change. It is cheap.
func (m *Memory) Snapshot() *Memory {
	return &Memory{rows: (*tree.Set[row])(tree.Items(m.rows).Copy())}
}

// Len returns the number of rows.
func (m *Memory) Len() int { return tree.Items(m.rows).Len() }

// Get implements Reader.
func (m *Memory) Get(key []byte) ([]byte, bool, error) {
	r, ok := tree.Items(m.rows).Get(row{key: key})
	return r.value, ok, nil
}

// First implements Reader.
func (m *Memory) First(from, to []byte) (key, value []byte, found bool, err error) {
	tree.Items(m.rows).Ascend(row{key: from}, func(r row) bool {
		if to == nil || bytes.Compare(r.key, to) < 0 {
			key, value, found = r.key, r.value, true
		}
		return false
	})
	return key, value, found, nil
}

// Scan implements Reader.
func (m *Memory) Scan(from, to []byte, reverse bool) (Iterator, error) {
	return &memoryIterator{rows: m.rows, from: bytes.Clone(from), to: bytes.Clone(to), reverse: reverse}, nil
}

// GetAll implements KV.
func (m *Memory) GetAll(keys [][]byte, fn func(i int, value []byte, found bool) error) error {
	for i, key := range keys {
		r, ok := tree.Items(m.rows).Get(row{key: key})
		if err := fn(i, r.value, ok); err != nil {
			return err
		}
	}
	return nil
}

// Prefetch implements KV. One after the other is as good here.
func (m *Memory) Prefetch([][]byte) error { return nil }

// Set implements KV.
func (m *Memory) Set(key, value []byte) error {
	tree.Items(m.rows).Set(row{key: bytes.Clone(key), value: bytes.Clone(value)})
	return nil
}

// Delete implements KV.
func (m *Memory) Delete(key []byte) error {
	tree.Items(m.rows).Delete(row{key: key})
	return nil
}

// memoryIterator searches for each next row, so that writes during the iteration are safe.
type memoryIterator struct {
	rows     *tree.Set[row]
	from, to []byte
	reverse  bool
	started  bool
	at       row
}

func (it *memoryIterator) Next() bool {
	found := false
	take := func(r row) bool {
		if it.started && bytes.Equal(r.key, it.at.key) || it.reverse && it.to != nil && bytes.Equal(r.key, it.to) {
			return true
		}
		found = bytes.Compare(r.key, it.from) >= 0 && (it.to == nil || bytes.Compare(r.key, it.to) < 0)
		if found {
			it.at = r
		}
		return false
	}
	switch {
	case !it.reverse && it.started:
		tree.Items(it.rows).Ascend(it.at, take)
	case !it.reverse:
		tree.Items(it.rows).Ascend(row{key: it.from}, take)
	case it.started:
		tree.Items(it.rows).Descend(it.at, take)
	case it.to == nil:
		tree.Items(it.rows).Reverse(take)
	default:
		tree.Items(it.rows).Descend(row{key: it.to}, take)
	}
	it.started = it.started || found
	return found
}

func (it *memoryIterator) Key() []byte   { return it.at.key }
func (it *memoryIterator) Value() []byte { return it.at.value }
func (it *memoryIterator) Close() error  { return nil }
