package etcd

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
)

// The layout of a bbolt database. The bbolt library trusts its file, and panics or loops on a damaged
// one, so this file has a reader that checks every offset.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	pageHeader   = 16 // ID (8), type (2), number of elements (2), number of overflow pages (4)
	elementSize  = 16
	metaSize     = 64
	bucketHeader = 16 // root page (8), sequence (8)

	branchPage = 1
	leafPage   = 2

	maxDepth    = 32
	maxNodeSize = 256 << 20
)

var little = binary.LittleEndian

// boltFile reads the buckets of a bbolt database. Its errors describe the damage.
type boltFile struct {
	file            io.ReaderAt
	pageSize, pages uint64
	root            uint64
}

// item is a key and a value of a bucket. Both are valid only during a visit.
type item struct {
	key, value []byte
	// offset is the position of the value in the file.
	offset int64
}

func isBolt(start []byte) bool {
	return len(start) >= pageHeader+4 && little.Uint32(start[pageHeader:]) == boltMagic
}

// openBolt reads the newer of the two meta pages. Both must be intact: otherwise, the one that is left
// may describe an older state.
func openBolt(file io.ReaderAt, size int64) (*boltFile, error) {
	b, newest := &boltFile{file: file}, uint64(0)
	for page := range uint64(2) {
		meta := make([]byte, metaSize)
		if _, err := file.ReadAt(meta, int64(page*b.pageSize+pageHeader)); err != nil {
			return nil, fmt.Errorf("it ends within its header: %w", err)
		}
		sum := fnv.New64a()
		sum.Write(meta[:metaSize-8])
		b.pageSize = uint64(little.Uint32(meta[8:]))
		if sum.Sum64() != little.Uint64(meta[metaSize-8:]) || little.Uint32(meta[4:]) != boltVersion || b.pageSize < 512 {
			return nil, fmt.Errorf("header page %d is invalid", page)
		}
		if transaction := little.Uint64(meta[48:]); transaction >= newest {
			newest, b.root, b.pages = transaction, little.Uint64(meta[16:]), little.Uint64(meta[40:])
		}
	}
	if have := uint64(size) / b.pageSize; have < b.pages {
		return nil, fmt.Errorf("it has only %d of its %d pages", have, b.pages)
	}
	return b, nil
}

// buckets returns the top-level buckets by name, for use with each.
func (b *boltFile) buckets() (map[string]item, error) {
	found := map[string]item{}
	w := walk{boltFile: b, visit: func(it item) error {
		if len(found) > 1000 {
			return fmt.Errorf("it has more than %d buckets", len(found)-1)
		}
		found[string(it.key)] = item{value: bytes.Clone(it.value), offset: it.offset}
		return nil
	}}
	return found, w.page(b.root, 0)
}

// each visits the items of a bucket in key order.
func (b *boltFile) each(bucket item, visit func(item) error) error {
	if len(bucket.value) < bucketHeader {
		return fmt.Errorf("the bucket at offset %d is too short", bucket.offset)
	}
	w := walk{boltFile: b, visit: visit}
	if root := little.Uint64(bucket.value); root != 0 {
		return w.page(root, 0)
	}
	return w.node(bucket.value[bucketHeader:], bucket.offset+bucketHeader, 0) // a small bucket is stored inline
}

// walk is one traversal of a tree. Keys must increase and pages must not be empty, so it ends even if
// the pages form a cycle.
type walk struct {
	*boltFile
	visit func(item) error
	last  []byte
}

func (w *walk) page(id uint64, depth int) error {
	if id < 2 || id >= w.pages || depth > maxDepth {
		return fmt.Errorf("a reference to page %d is invalid", id)
	}
	offset, header := int64(id*w.pageSize), make([]byte, pageHeader)
	if _, err := w.file.ReadAt(header, offset); err != nil {
		return err
	}
	count := uint64(little.Uint32(header[12:])) + 1
	if little.Uint64(header) != id || count > w.pages-id || count > maxNodeSize/w.pageSize {
		return fmt.Errorf("page %d has an invalid header", id)
	}
	node := make([]byte, count*w.pageSize)
	if _, err := w.file.ReadAt(node, offset); err != nil {
		return err
	}
	return w.node(node, offset, depth)
}

func (w *walk) node(node []byte, offset int64, depth int) error {
	invalid := func() error { return fmt.Errorf("the page at offset %d is invalid", offset) }
	if len(node) < pageHeader {
		return invalid()
	}
	kind, count := little.Uint16(node[8:]), uint64(little.Uint16(node[10:]))
	next := pageHeader + count*elementSize // keys and values follow the elements, without gaps
	if kind != branchPage && kind != leafPage || next > uint64(len(node)) || count == 0 && (depth > 0 || kind == branchPage) {
		return invalid()
	}
	for i := range count {
		at := pageHeader + i*elementSize
		field := func(n uint64) uint64 { return uint64(little.Uint32(node[at+4*n:])) }
		start, keySize, valueSize := at+field(1), field(2), field(3)
		if kind == branchPage {
			start, keySize, valueSize = at+field(0), field(1), 0
		}
		if start != next || start+keySize+valueSize > uint64(len(node)) {
			return invalid()
		}
		next += keySize + valueSize
		var err error
		switch key := node[start : start+keySize]; {
		case kind == branchPage:
			err = w.page(little.Uint64(node[at+8:]), depth+1)
		case bytes.Compare(key, w.last) <= 0:
			err = invalid()
		default:
			w.last = key
			err = w.visit(item{key: key, value: node[start+keySize : next], offset: offset + int64(start+keySize)})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
