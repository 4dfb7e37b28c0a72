package subscribe

import (
	"slices"

	"supercluster/region/record"
)

// selector selects the record with a key, or all records whose names start with that of the key.
type selector struct {
	key    record.Key
	prefix bool
}

// index finds the values that were added for the selectors of a key. A search costs one lookup for
// the name and one for each distinct length of a prefix. The zero value is an empty index.
type index[T comparable] struct {
	values map[selector][]T
	// lengths has the lengths of the prefixes in ascending order, and uses how many have each.
	lengths []int
	uses    map[int]int
}

func (x *index[T]) add(s selector, value T) {
	if x.values == nil {
		x.values, x.uses = map[selector][]T{}, map[int]int{}
	}
	x.values[s] = append(x.values[s], value)
	if !s.prefix {
		return
	}
	n := len(s.key.Name)
	x.uses[n]++
	if at, found := slices.BinarySearch(x.lengths, n); !found {
		x.lengths = slices.Insert(x.lengths, at, n)
	}
}

// remove undoes one call of add.
func (x *index[T]) remove(s selector, value T) {
	if rest := without(x.values[s], value); len(rest) > 0 {
		x.values[s] = rest
	} else {
		delete(x.values, s)
	}
	if !s.prefix {
		return
	}
	n := len(s.key.Name)
	if x.uses[n]--; x.uses[n] == 0 {
		x.lengths = without(x.lengths, n)
	}
}

// appendMatches appends the values of all selectors that select a key.
func (x *index[T]) appendMatches(dst []T, key record.Key) []T {
	dst = append(dst, x.values[selector{key: key}]...)
	name := key.Name
	for _, n := range x.lengths {
		if n > len(name) {
			break
		}
		key.Name = name[:n]
		dst = append(dst, x.values[selector{key, true}]...)
	}
	return dst
}

// without removes the first occurrence of a value.
func without[T comparable](list []T, value T) []T {
	if i := slices.Index(list, value); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	return list
}
