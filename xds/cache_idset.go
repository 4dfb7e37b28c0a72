package xds

import (
	"iter"
	"math/bits"
	"slices"
)

// idSet is a set of small integers. It is a sorted list while it is sparse and a bitmap while it is dense, so its size
// depends on its members and not on their range: 20 ids among 10,000 take 128 bytes, and so do 1,000 among 1,000.
// The zero value is empty.
type idSet struct {
	words []uint32 // the ids in ascending order or, if dense, one bit for each id
	count int32
	dense bool
}

// sparseAt is the number of words per member at which a bitmap becomes a list again. A list becomes a bitmap below
// one. The gap keeps a set from changing its form back and forth.
const sparseAt = 4

func wordsFor(id uint32) int { return int(id/32) + 1 }

func (s *idSet) len() int { return int(s.count) }

func (s *idSet) has(id uint32) bool {
	if s.dense {
		return wordsFor(id) <= len(s.words) && s.words[id/32]&(1<<(id%32)) != 0
	}
	_, found := slices.BinarySearch(s.words, id)
	return found
}

// add adds an id and reports whether it is new.
func (s *idSet) add(id uint32) bool {
	if s.dense && wordsFor(id) > sparseAt*(s.len()+1) {
		s.toList()
	}
	if s.dense {
		if s.has(id) {
			return false
		}
		s.words = append(s.words, make([]uint32, max(0, wordsFor(id)-len(s.words)))...)
		s.words[id/32] |= 1 << (id % 32)
		s.count++
		return true
	}
	at, found := slices.BinarySearch(s.words, id)
	if found {
		return false
	}
	s.words = slices.Insert(s.words, at, id)
	if s.count++; wordsFor(s.words[s.count-1]) < s.len() {
		s.toBitmap()
	}
	return true
}

// remove removes an id and reports whether it was a member.
func (s *idSet) remove(id uint32) bool {
	if !s.has(id) {
		return false
	}
	if s.dense {
		s.words[id/32] &^= 1 << (id % 32)
	} else {
		at, _ := slices.BinarySearch(s.words, id)
		s.words = slices.Delete(s.words, at, at+1)
	}
	switch s.count--; {
	case s.count == 0:
		*s = idSet{}
	case s.dense && len(s.words) > sparseAt*s.len(), !s.dense && cap(s.words) > sparseAt*s.len():
		s.toList()
	}
	return true
}

// all yields the ids in ascending order. The caller may remove ids meanwhile.
func (s *idSet) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		id, ok := s.from(0)
		for ok && yield(id) && id+1 != 0 {
			id, ok = s.from(id + 1)
		}
	}
}

// from returns the smallest member that is at least id.
func (s *idSet) from(id uint32) (uint32, bool) {
	if !s.dense {
		if at, _ := slices.BinarySearch(s.words, id); at < len(s.words) {
			return s.words[at], true
		}
		return 0, false
	}
	for mask, at := ^uint32(0)<<(id%32), id/32; int(at) < len(s.words); mask, at = ^uint32(0), at+1 {
		if word := s.words[at] & mask; word != 0 {
			return at*32 + uint32(bits.TrailingZeros32(word)), true
		}
	}
	return 0, false
}

// toList makes the set a list without spare capacity.
func (s *idSet) toList() {
	list := make([]uint32, 0, s.count)
	for id, ok := s.from(0); ok && len(list) < cap(list); id, ok = s.from(id + 1) {
		list = append(list, id)
	}
	s.words, s.dense = list, false
}

func (s *idSet) toBitmap() {
	bitmap := make([]uint32, wordsFor(s.words[s.count-1]))
	for _, id := range s.words {
		bitmap[id/32] |= 1 << (id % 32)
	}
	s.words, s.dense = bitmap, true
}

// numbered gives values small ids for an idSet, and reuses the ids of removed ones. No value has the id 0.
type numbered[T any] struct {
	values []*T
	free   []uint32
}

func (n *numbered[T]) at(id uint32) *T { return n.values[id-1] }

func (n *numbered[T]) add(v *T) (id uint32) {
	if last := len(n.free) - 1; last >= 0 {
		id, n.free = n.free[last], n.free[:last]
		n.values[id-1] = v
		return id
	}
	n.values = append(n.values, v)
	return uint32(len(n.values))
}

func (n *numbered[T]) remove(id uint32) {
	n.values[id-1] = nil
	n.free = append(n.free, id)
}
