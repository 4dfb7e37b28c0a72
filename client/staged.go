package client

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
)

// A StagedHandle is a [PrefixHandle] whose values reach the cache file only after the caller has
// accepted them. It is for callers that cannot judge each entry on its own with [Validate].
type StagedHandle[T any] struct{ PrefixHandle[T] }

// WatchStaged returns a handle for 1 to 64 named entries, as [WatchEntries] does, or without names
// for a prefix, as [WatchPrefix] does.
func WatchStaged[T any](ctx context.Context, c *Client, prefix string, names []string, opts ...Option) (*StagedHandle[T], error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > maxNames || len(names) > 0 && (names[0] == "" || prefix != "") {
		return nil, fault.Field("names", "must contain at most %d names that are not empty, and none with a prefix", maxNames)
	}
	d, err := newDecoder[T](opts)
	if err != nil {
		return nil, err
	}
	if d.hasDefault {
		return nil, fault.New(fault.Invalid, "the Default option does not apply to several entries")
	}
	h := &StagedHandle[T]{}
	h.handle.staged = true
	if err := h.subscribe(ctx, c, selector{Kind: "config", Names: names, Prefix: prefix, Raw: d.raw}, d.decode); err != nil {
		return nil, err
	}
	return h, nil
}

// Snapshot returns the result of All, and a function that saves exactly those values in the cache
// file, even if the entries have changed since. Call it before the handle is closed.
func (h *StagedHandle[T]) Snapshot() (values map[string]T, accept func()) {
	current, t := h.handle.value.Load(), h.handle.target
	return current.asMap(), func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.decodable == nil {
			return // there is no cache file
		}
		clear(t.decodable)
		for name := range current.asMap() {
			t.decodable[name] = current.find(name).source
		}
		t.withheld = false
		h.handle.hub.cache.touch()
	}
}
