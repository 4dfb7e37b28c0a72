// Package following lets a follower of the commit stream say which commits need not wake it.
package following

import "context"

type lazyKey struct{}

// Lazy returns a context for a follower that does not act on config entries and keys, the most frequent writes. Commits
// that change nothing else may reach it late or not at all.
func Lazy(ctx context.Context) context.Context { return context.WithValue(ctx, lazyKey{}, true) }

// IsLazy reports whether a context comes from Lazy.
func IsLazy(ctx context.Context) bool { return ctx.Value(lazyKey{}) != nil }
