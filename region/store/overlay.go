package store

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/region/state"
)

// overlay is the state.KV of one Update: the writes so far, over the caches, over the database before the Update.
// Rows that many entries write, like the head row, reach Pebble once.
//
// The writes have only a hash index, since Apply mostly uses Get, Set, and First within the versions of one record.
// The first ordered read builds an ordered index, which lives until the Update ends.
type overlay struct {
	base      *reader
	published record.Positions // positions of base; what is written now is newer
	sequence  uint64           // publication that base reads
	cache     *versionCache
	rowCache  *rowCache

	writes   []write
	byKey    map[uint64]int32  // hash of the key -> 1 + index of the last write with that hash
	latest   map[uint64]int32  // hash of the record's prefix -> 1 + index of its newest version among the writes; or byScan or alwaysByScan
	stale    [][]byte          // prefixes for which the cache may have a wrong version after this Update
	ordered  *tree.Set[int32]  // writes by key; nil until an ordered read
	probeKey []byte            // key that probeIndex stands for
	sorted   []int32           // writes in key order, made for the batch
	absent   map[uint64][]byte // hash of a record's prefix -> the prefix, if base has no version of it
	seed     maphash.Seed
	arena    arena
}

// write is the last change of a row.
type write struct {
	key, value []byte
	deleted    bool
	next       int32 // 1 + index of the write before with the same hash; 0 for none
}

// Values in latest if the newest version of a record must be found by an ordered read.
const (
	byScan       = -1 // until a version newer than the base is written
	alwaysByScan = -2 // until the Update ends, since several versions newer than the base may be among the writes
)

var _ state.KV = (*overlay)(nil)

func newOverlay(versions *versionCache, rows *rowCache) *overlay {
	return &overlay{
		cache: versions, rowCache: rows, seed: maphash.MakeSeed(),
		byKey: map[uint64]int32{}, latest: map[uint64]int32{}, absent: map[uint64][]byte{},
	}
}

// begin empties the overlay and sets the published state below it.
func (o *overlay) begin(base *reader, published record.Positions, sequence uint64) {
	const keep = 1 << 13 // maps never shrink, and clearing a huge one costs more than a new one
	if len(o.byKey) > keep {
		o.byKey, o.latest, o.writes = map[uint64]int32{}, map[uint64]int32{}, nil
	}
	if len(o.absent) > keep {
		o.absent = map[uint64][]byte{}
	}
	clear(o.byKey)
	clear(o.latest)
	clear(o.absent)
	clear(o.writes)
	o.base, o.published, o.sequence = base, published, sequence
	o.writes, o.stale, o.ordered = o.writes[:0], nil, nil
	o.arena.reset()
}

// find returns the write of a row in this Update, or nil.
func (o *overlay) find(key []byte) *write {
	for i := o.byKey[maphash.Bytes(o.seed, key)]; i > 0; i = o.writes[i-1].next {
		if w := &o.writes[i-1]; bytes.Equal(w.key, key) {
			return w
		}
	}
	return nil
}

// Get implements state.Reader.
func (o *overlay) Get(key []byte) ([]byte, bool, error) {
	if w := o.find(key); w != nil {
		return w.value, !w.deleted, nil
	}
	if isRequest(key) {
		return o.rowCache.requests.get(key, o.base)
	}
	if value, ok := o.rowCache.get(key); ok {
		return value, value != nil, nil
	}
	if window := windowOf(key); window != nil {
		if err := o.rowCache.windows.load(window, o.base); err != nil {
			return nil, false, err
		}
		value, _ := o.rowCache.windows.get(window, key)
		return value, value != nil, nil
	}
	value, found, err := o.base.Get(key)
	switch {
	case found:
		o.rowCache.put(key, value, o.sequence)
	case err == nil:
		o.rowCache.putMissing(key, o.sequence)
	}
	return value, found, err
}

// GetAll implements state.KV.
func (o *overlay) GetAll(keys [][]byte, fn func(i int, value []byte, found bool) error) error {
	asked := make([]int, 0, len(keys)) // indexes to read from the base
	for i, key := range keys {
		if w := o.find(key); w != nil {
			if err := fn(i, w.value, !w.deleted); err != nil {
				return err
			}
			continue
		}
		asked = append(asked, i)
	}
	return o.base.getAll(keys, asked, fn)
}

// First implements state.Reader.
func (o *overlay) First(from, to []byte) (key, value []byte, found bool, err error) {
	prefix := versionsOf(from, to)
	if prefix == nil {
		return o.firstMerged(from, to)
	}
	hash := maphash.Bytes(o.seed, prefix)
	if i := o.latest[hash]; i != 0 {
		if i > 0 {
			if w := &o.writes[i-1]; bytes.HasPrefix(w.key, prefix) && within(w.key, from, to) {
				return w.key, w.value, true, nil
			}
		}
		return o.firstMerged(from, to)
	}
	if bytes.Equal(o.absent[hash], prefix) {
		return nil, nil, false, nil
	}
	if h := o.cache.get(prefix); h != nil && within(h.key, from, to) {
		return h.key, h.value, true, nil
	}
	key, value, found, err = o.base.First(from, to)
	switch {
	case len(from) != len(prefix): // may not be the newest version
	case found:
		o.cache.put(newLatestRow(key, value))
	case err == nil && len(to) == len(prefix): // the record has no version
		o.markAbsent(hash, prefix)
	}
	return key, value, found, err
}

func within(key, from, to []byte) bool {
	return bytes.Compare(key, from) >= 0 && (to == nil || bytes.Compare(key, to) < 0)
}

// Set implements state.KV.
func (o *overlay) Set(key, value []byte) error {
	w, i := o.locate(key)
	w.value, w.deleted = o.arena.replace(w.value, value), false
	if prefix := versionPrefix(w.key); prefix != nil {
		o.trackVersion(prefix, w.key, i)
	}
	return nil
}

// Delete implements state.KV.
func (o *overlay) Delete(key []byte) error {
	w, _ := o.locate(key)
	w.value, w.deleted = nil, true
	if prefix := versionPrefix(w.key); prefix != nil {
		o.trackRemoval(prefix, w.key)
	}
	return nil
}

// locate returns the write of a row, creating it if needed, and 1 + its index.
func (o *overlay) locate(key []byte) (*write, int32) {
	hash := maphash.Bytes(o.seed, key)
	last := o.byKey[hash]
	for i := last; i > 0; i = o.writes[i-1].next {
		if w := &o.writes[i-1]; bytes.Equal(w.key, key) {
			return w, i
		}
	}
	o.writes = append(o.writes, write{key: o.arena.copy(key), next: last})
	i := int32(len(o.writes))
	o.byKey[hash] = i
	if o.ordered != nil {
		tree.Items(o.ordered).Set(i)
	}
	return &o.writes[i-1], i
}

// trackVersion updates the newest version of a record after a write. A version newer than everything in the base is
// newer than all versions there. Otherwise an ordered read has to decide.
func (o *overlay) trackVersion(prefix, key []byte, i int32) {
	shard := binary.BigEndian.Uint32(key[1:])
	revision := ^binary.BigEndian.Uint64(key[len(prefix):])
	hash := maphash.Bytes(o.seed, prefix)
	switch before := o.latest[hash]; {
	case before == alwaysByScan:
		o.stale = append(o.stale, prefix)
	case before > 0 && !bytes.HasPrefix(o.writes[before-1].key, prefix): // two records with the same hash
		o.requireScan(hash, prefix, alwaysByScan)
		o.stale = append(o.stale, versionPrefix(o.writes[before-1].key))
	case before > 0 && bytes.Compare(o.writes[before-1].key, key) < 0: // not the newest version
	case revision > o.published.Of(shard):
		o.latest[hash] = i
	default:
		o.requireScan(hash, prefix, byScan)
	}
}

// trackRemoval updates the newest version of a record when one of its versions is deleted.
func (o *overlay) trackRemoval(prefix, key []byte) {
	hash := maphash.Bytes(o.seed, prefix)
	if i := o.latest[hash]; i > 0 && bytes.HasPrefix(o.writes[i-1].key, prefix) && !bytes.Equal(o.writes[i-1].key, key) {
		return // the newest version stays, and it is newer than the deleted one
	}
	state := int32(byScan)
	shard := binary.BigEndian.Uint32(key[1:])
	i := o.latest[hash]
	if i > 0 { // maybe of another record with this hash
		o.stale = append(o.stale, versionPrefix(o.writes[i-1].key))
	}
	if i > 0 || i == alwaysByScan || ^binary.BigEndian.Uint64(key[len(prefix):]) > o.published.Of(shard) {
		state = alwaysByScan
	}
	o.requireScan(hash, prefix, state)
}

func (o *overlay) requireScan(hash uint64, prefix []byte, state int32) {
	o.latest[hash] = state
	o.stale = append(o.stale, prefix)
}

// size estimates the size of a batch with the writes, in bytes.
func (o *overlay) size() int {
	size := 32
	for i := range o.writes {
		size += len(o.writes[i].key) + len(o.writes[i].value) + 8
	}
	return size
}

// fill adds the writes to a batch in key order, in which Pebble inserts them fastest.
func (o *overlay) fill(batch *pebble.Batch) error {
	o.sorted = o.sorted[:0]
	for i := range o.writes {
		o.sorted = append(o.sorted, int32(i))
	}
	slices.SortFunc(o.sorted, func(a, b int32) int { return bytes.Compare(o.writes[a].key, o.writes[b].key) })
	for _, i := range o.sorted {
		w := &o.writes[i]
		var err error
		if w.deleted {
			err = batch.Delete(w.key, nil)
		} else {
			err = batch.Set(w.key, w.value, nil)
		}
		if err != nil {
			return diskFault(err, "cannot build a write batch")
		}
	}
	return nil
}

// writeThrough applies the writes to the caches, after they are in the database and before the publication with this
// sequence is visible.
func (o *overlay) writeThrough(sequence uint64) {
	for _, prefix := range o.stale {
		o.cache.remove(prefix)
	}
	for _, i := range o.latest {
		if i > 0 {
			o.cache.write(o.writes[i-1].key, o.writes[i-1].value)
		}
	}
	for i := range o.writes {
		o.rowCache.update(&o.writes[i], sequence)
	}
}
