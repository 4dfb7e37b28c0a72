package client

import (
	"hash/maphash"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
)

const fanout = 32

var tableSeed = maphash.MakeSeed()

// table is a hash table whose versions share memory. Its 32,768 buckets are the leaves of a tree
// with three levels, so a change copies three small arrays instead of the whole table. A table is
// not modified after it has been published.
type table[T any] struct {
	root [fanout]*[fanout]*[fanout]*item[T]
	size int

	once sync.Once
	all  map[string]T
}

// item is an element of the list in one bucket.
type item[T any] struct {
	hash   uint64
	name   string
	next   *item[T]
	source *pb.TargetEntry
	value  T
}

func bucketOf(hash uint64) (i, j, k uint64) {
	return hash % fanout, hash / fanout % fanout, hash / (fanout * fanout) % fanout
}

func (t *table[T]) find(name string) *item[T] {
	hash := maphash.String(tableSeed, name)
	i, j, k := bucketOf(hash)
	if branch := t.root[i]; branch != nil && branch[j] != nil {
		for it := branch[j][k]; it != nil; it = it.next {
			if it.hash == hash && it.name == name {
				return it
			}
		}
	}
	return nil
}

// fork returns a version that can be modified without affecting t.
func (t *table[T]) fork() *table[T] { return &table[T]{root: t.root, size: t.size} }

// set replaces the item with a name, or removes it if added is nil.
func (t *table[T]) set(name string, added *item[T]) {
	hash := maphash.String(tableSeed, name)
	i, j, k := bucketOf(hash)
	branch := copyOf(t.root[i])
	leaf := copyOf(branch[j])
	if added != nil {
		added.hash, added.name = hash, name
		t.size++
	}
	head := added
	for it := leaf[k]; it != nil; it = it.next {
		if it.name == name {
			t.size--
			continue
		}
		kept := copyOf(it)
		kept.next, head = head, kept
	}
	t.root[i], branch[j], leaf[k] = branch, leaf, head
}

// copyOf returns a shallow copy of *p, or a zero value if p is nil.
func copyOf[T any](p *T) *T {
	c := new(T)
	if p != nil {
		*c = *p
	}
	return c
}

// asMap returns the values by name. The map is built on first use.
func (t *table[T]) asMap() map[string]T {
	t.once.Do(func() {
		t.all = make(map[string]T, t.size)
		for _, branch := range &t.root {
			for j := 0; branch != nil && j < fanout; j++ {
				for k := 0; branch[j] != nil && k < fanout; k++ {
					for it := branch[j][k]; it != nil; it = it.next {
						t.all[it.name] = it.value
					}
				}
			}
		}
	})
	return t.all
}
