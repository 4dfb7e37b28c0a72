package etcd

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"

	"supercluster/internal/base/fault"
)

const (
	// sorterMemory is how many bytes a sorter holds before it writes them to its file.
	sorterMemory = 16 << 20
	pairOverhead = 64
)

type pair struct{ key, value []byte }

// sorter sorts more pairs than fit in memory. Pairs with equal keys keep their order. Its temporary
// file has no name, so not even a crash leaves values behind.
type sorter struct {
	limit int
	held  []pair
	bytes int
	file  *os.File
	// ends are the offsets at which the sorted runs in the file end.
	ends []int64
}

// add takes ownership of key and value.
func (s *sorter) add(key, value []byte) error {
	s.held, s.bytes = append(s.held, pair{key, value}), s.bytes+len(key)+len(value)+pairOverhead
	if s.bytes < s.limit {
		return nil
	}
	return errTemporary(s.spill())
}

func errTemporary(err error) error {
	if err == nil {
		return nil
	}
	return fault.Wrap(fault.Exhausted, err, "cannot use a temporary file").WithHint("set TMPDIR to a directory with free space")
}

func (s *sorter) sort() {
	slices.SortStableFunc(s.held, func(a, b pair) int { return bytes.Compare(a.key, b.key) })
}

func (s *sorter) spill() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "supercluster-import-"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	s.sort()
	w := bufio.NewWriter(s.file)
	for _, p := range s.held {
		for _, field := range [2][]byte{p.key, p.value} {
			_, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(field)))) // Flush returns the error
			_, _ = w.Write(field)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	end, err := s.file.Seek(0, io.SeekCurrent)
	s.held, s.bytes, s.ends = nil, 0, append(s.ends, end)
	return err
}

// each visits all pairs in order. It can be called repeatedly.
func (s *sorter) each(visit func(pair) error) error {
	if s.file != nil {
		return s.merge(visit)
	}
	s.sort()
	for _, p := range s.held {
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}

func (s *sorter) merge(visit func(pair) error) error {
	if len(s.held) > 0 {
		if err := s.spill(); err != nil {
			return errTemporary(err)
		}
	}
	var open runs
	start := int64(0)
	for _, end := range s.ends {
		r := &run{start: start, in: bufio.NewReaderSize(io.NewSectionReader(s.file, start, end-start), 32<<10)}
		if err := r.next(); err != nil {
			return errTemporary(err)
		}
		heap.Push(&open, r)
		start = end
	}
	for len(open) > 0 {
		if err := visit(open[0].pair); err != nil {
			return err
		}
		switch err := open[0].next(); {
		case errors.Is(err, io.EOF):
			heap.Pop(&open)
		case err != nil:
			return errTemporary(err)
		default:
			heap.Fix(&open, 0)
		}
	}
	return nil
}

func (s *sorter) close() {
	if s.file != nil {
		_ = s.file.Close()
	}
}

// run is a sorted part of the file, and its current pair.
type run struct {
	pair
	start int64
	in    *bufio.Reader
}

func (r *run) next() error {
	for _, field := range [2]*[]byte{&r.key, &r.value} {
		n, err := binary.ReadUvarint(r.in)
		if err != nil {
			return err
		}
		*field = make([]byte, n)
		if _, err := io.ReadFull(r.in, *field); err != nil {
			return err
		}
	}
	return nil
}

// runs implements heap.Interface.
type runs []*run

func (h runs) Len() int      { return len(h) }
func (h runs) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h runs) Less(i, j int) bool {
	return cmp.Or(bytes.Compare(h[i].key, h[j].key), cmp.Compare(h[i].start, h[j].start)) < 0
}
func (h *runs) Push(r any) { *h = append(*h, r.(*run)) }
func (h *runs) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
