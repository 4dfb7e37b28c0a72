// Package budget bounds the memory that the sources of one tenant's discovery providers can make the leader hold.
//
// Sizes are estimates. An account never holds more than its limit, nor do its children together. An Account is safe for
// concurrent use, and a nil one has no limit and measures nothing.
package budget

import (
	"reflect"
	"sync"

	"supercluster/internal/base/fault"
)

// slotSize is the cost of an entry in a map, apart from its key and value.
const slotSize = 48

// Account counts the bytes that it and its children hold.
type Account struct {
	mu     *sync.Mutex // shared with the parent
	parent *Account
	limit  int
	total  int
	sizes  map[string]int
}

// New returns an account with a limit in bytes.
func New(limit int) *Account { return &Account{mu: new(sync.Mutex), limit: limit} }

// Child returns an account that also counts toward a. It must be closed, unless its parent is.
func (a *Account) Child() *Account {
	if a == nil {
		return nil
	}
	return &Account{mu: a.mu, parent: a, limit: a.limit}
}

// Hold is Reserve for the size of a value without cycles.
func (a *Account) Hold(name string, value any) error {
	if a == nil {
		return nil
	}
	v := reflect.ValueOf(&value).Elem()
	return a.Reserve(name, slotSize+len(name)+referenced(v))
}

// Reserve replaces the bytes that are held under a name. If that would exceed the limit, it changes nothing.
func (a *Account) Reserve(name string, size int) error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	growth := size - a.sizes[name]
	for at := a; at != nil && growth > 0; at = at.parent {
		if at.total+growth > at.limit {
			return fault.New(fault.Exhausted, "the sources of this tenant's providers need more than %s of memory", fault.Size(at.limit)).
				WithHint("select fewer services, or delete another provider")
		}
	}
	a.add(growth)
	if a.sizes == nil {
		a.sizes = map[string]int{}
	}
	a.sizes[name] = size
	if size == 0 {
		delete(a.sizes, name)
	}
	return nil
}

// Release frees what is held under a name.
func (a *Account) Release(name string) { _ = a.Reserve(name, 0) } // only growth can fail

// Close frees all that an account and its children hold. They no longer count toward its parent afterwards.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.parent.add(-a.total)
	a.parent = nil
}

func (a *Account) add(bytes int) {
	for at := a; at != nil; at = at.parent {
		at.total += bytes
	}
}

// referenced returns the bytes that a value refers to, without its own.
func referenced(v reflect.Value) (bytes int) {
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return int(v.Elem().Type().Size()) + referenced(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			bytes += referenced(v.Field(i))
		}
	case reflect.Slice:
		bytes = v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			bytes += referenced(v.Index(i))
		}
	case reflect.Map:
		for it := v.MapRange(); it.Next(); {
			bytes += slotSize + int(v.Type().Elem().Size()) + referenced(it.Key()) + referenced(it.Value())
		}
	}
	return bytes
}
