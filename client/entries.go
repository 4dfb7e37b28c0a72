package client

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
)

// maxNames is the number of names that a server accepts in one target.
const maxNames = 64

// WatchEntries is [WatchPrefix] for 1 to 64 entries that are selected by name. An entry that does
// not exist is absent from the handle.
func WatchEntries[T any](ctx context.Context, c *Client, names []string, opts ...Option) (*PrefixHandle[T], error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) == 0 || len(names) > maxNames || names[0] == "" {
		return nil, fault.Field("names", "must contain 1 to %d names that are not empty", maxNames)
	}
	d, err := newDecoder[T](opts)
	if err != nil {
		return nil, err
	}
	if d.hasDefault {
		return nil, fault.New(fault.Invalid, "the Default option does not apply to several entries")
	}
	p := &PrefixHandle[T]{}
	if err := p.subscribe(ctx, c, selector{Kind: "config", Names: names, Raw: d.raw}, d.decode); err != nil {
		return nil, err
	}
	return p, nil
}
