package client

import "supercluster/internal/base/fault"

// Error is the type of the errors of this package. Use errors.As to read its Kind, Message, Field,
// Hint, RetryAfter and Revision.
type Error = fault.Error

// Kind classifies an [Error]. Its String method returns the name in docs/reference/errors.md.
type Kind = fault.Kind

// KindOf returns the kind of an error, which is "internal" if it has none.
func KindOf(err error) Kind { return fault.KindOf(err) }

// Targets for errors.Is, one for each kind that a server can return.
const (
	ErrInternal           = fault.Sentinel(fault.Internal)
	ErrInvalid            = fault.Sentinel(fault.Invalid)
	ErrUnauthenticated    = fault.Sentinel(fault.Unauthenticated)
	ErrDenied             = fault.Sentinel(fault.Denied)
	ErrNotFound           = fault.Sentinel(fault.NotFound)
	ErrExists             = fault.Sentinel(fault.Exists)
	ErrConflict           = fault.Sentinel(fault.Conflict)
	ErrCompacted          = fault.Sentinel(fault.Compacted)
	ErrFutureRevision     = fault.Sentinel(fault.FutureRevision)
	ErrTooLarge           = fault.Sentinel(fault.TooLarge)
	ErrExhausted          = fault.Sentinel(fault.Exhausted)
	ErrBusy               = fault.Sentinel(fault.Busy)
	ErrUnavailable        = fault.Sentinel(fault.Unavailable)
	ErrOutcomeUnknown     = fault.Sentinel(fault.OutcomeUnknown)
	ErrIdempotencyExpired = fault.Sentinel(fault.IdempotencyExpired)
	ErrUnsupported        = fault.Sentinel(fault.Unsupported)
	ErrCorrupt            = fault.Sentinel(fault.Corrupt)
	ErrCanceled           = fault.Sentinel(fault.Canceled)
	ErrDeadline           = fault.Sentinel(fault.Deadline)
	ErrSlowConsumer       = fault.Sentinel(fault.SlowConsumer)
	ErrNotHome            = fault.Sentinel(fault.NotHome)
	ErrSealed             = fault.Sentinel(fault.Sealed)
)

// Targets for errors.Is for the kinds that the client adds.
const (
	// ErrDecode matches a value that has the wrong type or fails validation.
	ErrDecode = fault.Sentinel(fault.Decode)
	// ErrCallback matches a callback that panicked.
	ErrCallback = fault.Sentinel(fault.Callback)
	// ErrCache matches a cache file that cannot be read or written.
	ErrCache = fault.Sentinel(fault.Cache)
	// ErrClosed matches the use of a closed client or handle.
	ErrClosed = fault.Sentinel(fault.Closed)
)

var errClosed error = fault.New(fault.Closed, "the client is closed")

// sameError reports whether two errors, either of which may be nil, have the same text.
func sameError(a, b error) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return a.Error() == b.Error()
}
