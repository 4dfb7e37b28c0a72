package fault

// The kinds that only the client library reports. No server sends them, so Kinds and KindNamed
// leave them out.
const (
	// Decode is a value that does not have the type that the program requires.
	Decode Kind = 128 + iota
	// Callback is a callback of the program that panicked.
	Callback
	// Cache is a cache file that cannot be read or written.
	Cache
	// Closed is the use of a client or a handle after it was closed.
	Closed
)

var localNames = [...]string{"decode", "callback", "cache", "closed"}

// Sentinel is a target for errors.Is that matches every Error of one kind.
type Sentinel Kind

// Error returns the name of the kind.
func (s Sentinel) Error() string { return Kind(s).String() }

// Is reports whether target is the Sentinel of the error's kind.
func (e *Error) Is(target error) bool { return target == Sentinel(e.Kind) }
