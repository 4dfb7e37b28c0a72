package store

import (
	"bytes"
	"hash/maphash"
)

// maxMisses stops prefetching after this many consecutive seeks that resolved only one record each. Such records are
// far apart, and single lookups are cheaper: bloom filters answer most of those for missing records.
const maxMisses = 4

// Prefetch implements state.KV. Operations that create many records at once, such as an import from another region,
// create adjacent ones. One seek then shows that all of them are missing.
func (o *overlay) Prefetch(prefixes [][]byte) error {
	at, misses := rowCursor{reader: o.base}, 0
	for _, prefix := range prefixes {
		hash := maphash.Bytes(o.seed, prefix)
		if o.latest[hash] != 0 {
			continue
		}
		if at.rulesOut(prefix) {
			o.markAbsent(hash, prefix)
			misses = 0
			continue
		}
		if o.cache.get(prefix) != nil {
			continue
		}
		if misses++; misses > maxMisses {
			return nil
		}
		key, value, err := at.seek(prefix)
		switch {
		case err != nil:
			return err
		case bytes.HasPrefix(key, prefix):
			o.cache.put(newLatestRow(key, value))
		default:
			o.markAbsent(hash, prefix)
		}
	}
	return nil
}

// markAbsent records that base has no version of a record. The same lookup happens again when the record is created.
func (o *overlay) markAbsent(hash uint64, prefix []byte) { o.absent[hash] = o.arena.copy(prefix) }

// rowCursor seeks rows in ascending order.
type rowCursor struct {
	reader *reader
	from   []byte // key of the last seek; nil before the first
	valid  bool   // the last seek found a row
}

// rulesOut reports whether the last seek shows that no row has a prefix.
func (w *rowCursor) rulesOut(prefix []byte) bool {
	if w.from == nil || bytes.Compare(prefix, w.from) < 0 {
		return false
	}
	return !w.valid || bytes.Compare(w.reader.iter.Key(), prefix) > 0 && !bytes.HasPrefix(w.reader.iter.Key(), prefix)
}

// seek returns the first row at or after a prefix; no key if there is none. Key and value are valid until the next
// seek.
func (w *rowCursor) seek(prefix []byte) (key, value []byte, err error) {
	if err := w.reader.open(); err != nil {
		return nil, nil, err
	}
	iter := w.reader.iter
	w.from, w.valid = prefix, iter.SeekGE(prefix)
	if !w.valid {
		return nil, nil, diskFault(iter.Error(), "cannot read rows")
	}
	if value, err = iter.ValueAndErr(); err != nil {
		return nil, nil, diskFault(err, "cannot read a row")
	}
	return iter.Key(), value, nil
}
