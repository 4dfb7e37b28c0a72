package client

import (
	"context"
	"maps"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// A PrefixHandle holds the current values of the config entries under a prefix. It is safe for
// concurrent use. The caller must not modify the values or the maps that it returns.
type PrefixHandle[T any] struct {
	handle Handle[table[T]]
	// rejected is shared with the view, and is guarded by the lock of the target.
	rejected map[string]error
}

// WatchPrefix returns a handle for all entries whose names start with prefix. All changes of one
// revision become visible together. An entry that cannot be decoded is reported, and keeps its
// previous value or is left out. Decoding and waiting are as for [Watch].
func WatchPrefix[T any](ctx context.Context, c *Client, prefix string, opts ...Option) (*PrefixHandle[T], error) {
	d, err := newDecoder[T](opts)
	if err != nil {
		return nil, err
	}
	if d.hasDefault {
		return nil, fault.New(fault.Invalid, "the Default option does not apply to a prefix")
	}
	p := &PrefixHandle[T]{}
	if err := p.subscribe(ctx, c, selector{Kind: "config", Prefix: prefix, Raw: d.raw}, d.decode); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *PrefixHandle[T]) subscribe(ctx context.Context, c *Client, sel selector, decode func(*pb.TargetEntry) (*T, error)) error {
	p.rejected = map[string]error{}
	v := &prefixView[T]{handle: &p.handle, decode: decode, rejected: p.rejected}
	return c.hub.subscribe(ctx, sel, &p.handle.subscription, v)
}

// Get returns the value of the entry with a full name. Two calls can see different revisions; use
// All to read several entries of one revision.
func (p *PrefixHandle[T]) Get(name string) (value T, ok bool) {
	if it := p.handle.value.Load().find(name); it != nil {
		return it.value, true
	}
	return value, false
}

// All returns the values of one revision by full name. The first call after a change builds the map.
func (p *PrefixHandle[T]) All() map[string]T { return p.handle.value.Load().asMap() }

// Len returns the number of values.
func (p *PrefixHandle[T]) Len() int { return p.handle.value.Load().size }

// Rejected returns the errors of the entries that cannot be decoded, by full name. Unlike Get, it
// waits for an update that is in progress, so a validator must not call it.
func (p *PrefixHandle[T]) Rejected() map[string]error {
	t := p.handle.target
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(p.rejected)
}

// OnChange calls f with all values after each revision that changes one. See [Handle.OnChange].
func (p *PrefixHandle[T]) OnChange(f func(map[string]T)) (stop func()) {
	return p.handle.changes.add(func(t *table[T]) { f(t.asMap()) }, p.handle.hub.report)
}

// Status returns the current status.
func (p *PrefixHandle[T]) Status() Status { return p.handle.Status() }

// Overrides returns the sorted names of the entries for which the region serves a temporary override.
func (p *PrefixHandle[T]) Overrides() []string { return p.handle.Overrides() }

// OnStatus calls f whenever a field of the status other than Age changes.
func (p *PrefixHandle[T]) OnStatus(f func(Status)) (stop func()) { return p.handle.OnStatus(f) }

// Close ends the updates and callbacks of the handle, which keeps its last values.
func (p *PrefixHandle[T]) Close() { p.handle.Close() }

// prefixView derives a table from any number of entries.
type prefixView[T any] struct {
	handle *Handle[table[T]]
	decode func(*pb.TargetEntry) (*T, error)
	// rejected holds the errors of the entries that cannot be decoded, by name.
	rejected map[string]error
	// shown is the name whose error is in the status.
	shown string
}

func (v *prefixView[T]) update(c *contents, changed []string) error {
	var next *table[T] // nil while no value has changed
	current := v.handle.value.Load()
	if current == nil {
		next = &table[T]{}
		current = next
	}
	for _, name := range changed {
		if it, differs := v.itemOf(name, c.entries[name], current.find(name)); differs {
			if next == nil {
				next = current.fork()
				current = next
			}
			next.set(name, it)
		}
	}
	if v.rejected[v.shown] == nil {
		for v.shown = range v.rejected {
			break
		}
	}
	v.handle.publish(next, valueStatus{revision: c.revision, exists: len(c.entries) > 0, fromCache: c.fromCache, err: v.rejected[v.shown]})
	return nil
}

// itemOf returns the item that replaces old, if any. The entry and the items are nil if absent.
func (v *prefixView[T]) itemOf(name string, e *pb.TargetEntry, old *item[T]) (it *item[T], differs bool) {
	reported := v.rejected[name]
	delete(v.rejected, name)
	if e == nil {
		return nil, old != nil
	}
	if old != nil && sameValue(e, old.source) {
		return nil, false
	}
	value, err := v.decode(e)
	if err == nil {
		return &item[T]{source: e, value: *value}, true
	}
	if v.rejected[name] = err; !sameError(err, reported) {
		v.handle.hub.report(err)
	}
	return nil, false
}

func (v *prefixView[T]) rejects(name string) bool { return v.handle.staged || v.rejected[name] != nil }

func (v *prefixView[T]) stop() { v.handle.changes.close() }
