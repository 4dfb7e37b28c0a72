package client

import (
	"context"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// A Handle holds the current value of a config entry. It is safe for concurrent use.
type Handle[T any] struct {
	value   atomic.Pointer[T]
	changes callbacks[*T]
	subscription
}

// Get returns the current value with one atomic load. The caller must not modify the maps, slices
// or pointed-to values in it, which all readers share.
func (h *Handle[T]) Get() T { return *h.value.Load() }

// OnChange calls f with each new value, in order, on a goroutine of its own, until stop is called or
// the handle is closed. It does not call f with the current value. If f falls 1,024 values behind,
// the oldest are dropped. If f panics, the error is reported and f stays registered.
func (h *Handle[T]) OnChange(f func(T)) (stop func()) {
	return h.changes.add(func(value *T) { f(*value) }, h.hub.report)
}

// Close ends the updates and callbacks of the handle. Get keeps returning the last value.
func (h *Handle[T]) Close() { h.hub.unsubscribe(&h.subscription) }

// publish sets the status, and the value unless it is nil. Callbacks see both.
func (h *Handle[T]) publish(value *T, status valueStatus) {
	if value != nil {
		h.value.Store(value)
	}
	h.setValueStatus(status)
	if value != nil {
		h.changes.push(value)
	}
}

// Watch returns a handle that keeps the decoded value of a config entry in memory.
//
// JSON, YAML and TOML entries are all decoded with encoding/json, so T uses json tags. A number in
// an interface value is a json.Number. A text entry is parsed as JSON, unless T is a string or any.
//
// Watch waits for the first value until ctx ends or Config.Timeout has passed, and ctx has no effect
// after that. It fails at once if a server rejects the caller, if the value cannot be decoded, or if
// the entry does not exist and there is no [Default]. Later problems leave the last value in place,
// and appear in the status of the handle and in Config.OnError.
func Watch[T any](ctx context.Context, c *Client, name string, opts ...Option) (*Handle[T], error) {
	if name == "" {
		return nil, fault.Field("name", "must not be empty")
	}
	d, err := newDecoder[T](opts)
	if err != nil {
		return nil, err
	}
	fallback, err := d.defaultValue()
	if err != nil {
		return nil, err
	}
	h := &Handle[T]{}
	v := &entryView[T]{handle: h, name: name, decode: d.decode, fallback: fallback}
	if err := c.hub.subscribe(ctx, selector{Kind: "config", Names: []string{name}, Raw: d.raw}, &h.subscription, v); err != nil {
		return nil, err
	}
	return h, nil
}

// entryView derives a value from one entry.
type entryView[T any] struct {
	handle   *Handle[T]
	name     string
	decode   func(*pb.TargetEntry) (*T, error)
	fallback *T
	// source is the entry that the value was decoded from. It is nil for the default.
	source *pb.TargetEntry
	status valueStatus
}

func (v *entryView[T]) update(c *contents, _ []string) error {
	e, current := c.entries[v.name], v.handle.value.Load()
	var value *T
	var err error
	switch {
	case e == nil && v.fallback == nil:
		err = fault.New(fault.NotFound, "%s does not exist", &v.handle.target.selector)
	case e == nil && current != v.fallback:
		value = v.fallback
	case !sameValue(e, v.source):
		value, err = v.decode(e)
	}
	if err != nil && current == nil {
		return err
	}
	if err != nil && !sameError(err, v.status.err) {
		v.handle.hub.report(err)
	}
	v.status.exists, v.status.err = e != nil, err
	if err == nil {
		v.source, v.status.fromCache = e, c.fromCache
		if e.GetRevision() > 0 {
			v.status.revision = e.GetRevision()
		} else if e != nil || current != nil { // a service or a deletion
			v.status.revision = c.revision
		}
	}
	v.handle.publish(value, v.status)
	return nil
}

func (v *entryView[T]) rejects(string) bool { return v.status.exists && v.status.err != nil }

func (v *entryView[T]) stop() { v.handle.changes.close() }
