package store

import (
	"bytes"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"supercluster/region/record"
	"supercluster/region/state"
)

// rows is the part of Pebble that readers need: a snapshot, or the database itself for Update.
type rows interface {
	Get(key []byte) ([]byte, io.Closer, error)
	NewIter(*pebble.IterOptions) (*pebble.Iterator, error)
}

// reader implements state.Reader. It is used by one goroutine and must be closed.
type reader struct {
	rows   rows
	closer io.Closer        // releases the value of the last Get
	iter   *pebble.Iterator // iterator of First, opened on first use
	ranges rangeIterator    // of scanShort

	shared   *sharedRows // cached rows of the publication; nil to use only Pebble
	sequence uint64
}

var _ state.Reader = (*reader)(nil)

// Get implements state.Reader.
func (r *reader) Get(key []byte) ([]byte, bool, error) {
	if err := r.releaseValue(); err != nil {
		return nil, false, err
	}
	if value, ok := r.sharedRow(key); ok {
		return value, value != nil, nil
	}
	value, closer, err := r.rows.Get(key)
	if err == pebble.ErrNotFound {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, diskFault(err, "cannot read a row")
	}
	r.closer = closer
	return value, true, nil
}

// sharedRow returns a row from the cache. A nil value means that the row does not exist.
func (r *reader) sharedRow(key []byte) ([]byte, bool) {
	if r.shared == nil || !isShared(key) {
		return nil, false
	}
	return r.shared.in(r.sequence, key)
}

func (r *reader) releaseValue() error {
	if r.closer == nil {
		return nil
	}
	closer := r.closer
	r.closer = nil
	return diskFault(closer.Close(), "cannot read a row")
}

// First implements state.Reader. For a range within the versions of one record, Pebble can use its bloom filters.
func (r *reader) First(from, to []byte) (key, value []byte, found bool, err error) {
	if err := r.open(); err != nil {
		return nil, nil, false, err
	}
	if prefix := versionsOf(from, to); prefix != nil {
		found = r.iter.SeekPrefixGE(from)
	} else {
		found = r.iter.SeekGE(from)
	}
	if !found {
		return nil, nil, false, diskFault(r.iter.Error(), "cannot read rows")
	}
	if key = r.iter.Key(); to != nil && bytes.Compare(key, to) >= 0 {
		return nil, nil, false, nil
	}
	if value, err = r.iter.ValueAndErr(); err != nil {
		return nil, nil, false, diskFault(err, "cannot read a row")
	}
	return key, value, true, nil
}

// open opens the iterator of First and getAll.
func (r *reader) open() (err error) {
	if r.iter == nil {
		r.iter, err = r.rows.NewIter(nil)
	}
	return diskFault(err, "cannot read rows")
}

// getAll calls fn with the rows of some keys, which ascend. If the last seek ended at a row after the next key, that
// key has no row. So a single seek covers a whole gap.
func (r *reader) getAll(keys [][]byte, which []int, fn func(i int, value []byte, found bool) error) error {
	if err := r.open(); err != nil {
		return err
	}
	valid := true
	for n, i := range which {
		if n == 0 || valid && bytes.Compare(r.iter.Key(), keys[i]) < 0 {
			valid = r.iter.SeekGE(keys[i])
		}
		if err := r.iter.Error(); err != nil {
			return diskFault(err, "cannot read rows")
		}
		var value []byte
		found := valid && bytes.Equal(r.iter.Key(), keys[i])
		if found {
			var err error
			if value, err = r.iter.ValueAndErr(); err != nil {
				return diskFault(err, "cannot read a row")
			}
		}
		if err := fn(i, value, found); err != nil {
			return err
		}
	}
	return nil
}

// Scan implements state.Reader.
func (r *reader) Scan(from, to []byte, reverse bool) (state.Iterator, error) {
	iter, err := r.rows.NewIter(&pebble.IterOptions{LowerBound: bytes.Clone(from), UpperBound: bytes.Clone(to)})
	if err != nil {
		return nil, diskFault(err, "cannot read rows")
	}
	counters := len(from) > 0 && from[0] == record.SpaceCounters && len(to) > 0 && bytes.Compare(to, []byte{record.SpaceCounters + 1}) <= 0
	return &iterator{iter: iter, reverse: reverse, counters: counters}, nil
}

func (r *reader) close() error {
	err := r.releaseValue()
	for _, iter := range [...]*pebble.Iterator{r.iter, r.ranges.iter} {
		if iter == nil {
			continue
		}
		if closeErr := iter.Close(); err == nil {
			err = diskFault(closeErr, "cannot read rows")
		}
	}
	r.iter, r.ranges = nil, rangeIterator{}
	return err
}

// iterator implements Scan.
type iterator struct {
	iter    *pebble.Iterator
	reverse bool
	// counters is set for a scan of rows that nearly every Update replaces. Next would step over each
	// replaced value in the memory tables, while NextPrefix seeks. These keys are their own prefixes.
	counters bool
	started  bool
	value    []byte
	err      error
}

// Next implements state.Iterator.
func (it *iterator) Next() bool {
	var valid bool
	switch {
	case it.err != nil:
		return false
	case it.started && it.reverse:
		valid = it.iter.Prev()
	case it.started && it.counters:
		valid = it.iter.NextPrefix()
	case it.started:
		valid = it.iter.Next()
	case it.reverse:
		valid = it.iter.Last()
	default:
		valid = it.iter.First()
	}
	it.started = true
	if valid {
		it.value, it.err = it.iter.ValueAndErr()
	}
	return valid && it.err == nil
}

// Key implements state.Iterator.
func (it *iterator) Key() []byte { return it.iter.Key() }

// Value implements state.Iterator.
func (it *iterator) Value() []byte { return it.value }

// Close implements state.Iterator.
func (it *iterator) Close() error {
	closeErr := it.iter.Close()
	if it.err == nil {
		it.err = closeErr
	}
	return diskFault(it.err, "cannot read rows")
}

// versionsOf returns the prefix of a record if [from, to) lies within its versions, else nil.
func versionsOf(from, to []byte) []byte {
	if len(from) == 0 || from[0] != record.SpaceVersions {
		return nil
	}
	n := record.Split(from)
	if n == len(from) && !bytes.HasSuffix(from, endOfName[:]) {
		return nil
	}
	prefix := from[:n]
	if bytes.HasPrefix(to, prefix) {
		return prefix
	}
	// to may also be the end of the prefix: the same bytes with the last one increased.
	if last := n - 1; len(to) == n && bytes.HasPrefix(to, prefix[:last]) && to[last] == prefix[last]+1 {
		return prefix
	}
	return nil
}

// endOfName is the end of every complete record key.
var endOfName = [2]byte{0x00, 0x01}

// versionPrefix returns the record's part of a version key; nil for any other key.
func versionPrefix(key []byte) []byte {
	if len(key) == 0 || key[0] != record.SpaceVersions {
		return nil
	}
	if n := record.Split(key); n == len(key)-8 {
		return key[:n:n]
	}
	return nil
}
