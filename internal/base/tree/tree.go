// Package tree declares the ordered maps of immutable snapshots, such as the registry's view. A
// snapshot shares the nodes that did not change with its predecessor.
//
// A Map is safe for concurrent reads and forks. Only one goroutine may write to it, and only
// before it is shared.
package tree

import (
	"cmp"

	"github.com/tidwall/btree"
)

// Map is a btree.Map without its methods; use Of to call them. The zero value is an empty map.
//
// Do not add methods. Go compiles all methods of a generic type again in every package that can
// reach the type through an import, even through unexported fields. With btree.Map as the type of
// their fields, the view and the access policy added seconds to the compilation of each importer.
type Map[K cmp.Ordered, V any] btree.Map[K, V]

// Of returns m with its methods.
func Of[K cmp.Ordered, V any](m *Map[K, V]) *btree.Map[K, V] { return (*btree.Map[K, V])(m) }

// Fork copies m in constant time. Unlike btree.Map.Copy, it does not write to m, so several
// goroutines may fork the same map. m must not be changed afterwards.
func Fork[K cmp.Ordered, V any](m *Map[K, V]) *Map[K, V] {
	shallow := *Of(m)
	return (*Map[K, V])(shallow.Copy())
}

// Set is a btree.BTreeG without its methods, for the same reason as Map; use Items to call them. It has no locks.
type Set[T any] btree.BTreeG[T]

// NewSet returns an empty set with an order.
func NewSet[T any](less func(a, b T) bool) *Set[T] {
	return (*Set[T])(btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}))
}

// Items returns s with its methods.
func Items[T any](s *Set[T]) *btree.BTreeG[T] { return (*btree.BTreeG[T])(s) }

// ForkSet is Fork for a Set.
func ForkSet[T any](s *Set[T]) *Set[T] {
	shallow := *Items(s)
	return (*Set[T])(shallow.Copy())
}
