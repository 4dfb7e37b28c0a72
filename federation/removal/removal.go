// Package removal has the terms that the federation, the API and the CLI share for removing a peer from
// all members. It has no state, and is safe for concurrent use.
package removal

// The outcomes of a removal in one region.
const (
	Removed     = "removed"
	WouldRemove = "would-remove"
	Absent      = "absent"
	Refused     = "refused"
	Unreachable = "unreachable"
	Unsupported = "unsupported"
)

// Succeeded reports whether an outcome needs no further action.
func Succeeded(state string) bool { return state == Removed || state == WouldRemove || state == Absent }

// Grant states whether membership alone allows the caller of another region to remove a peer.
type Grant struct {
	Applies bool
	// Hint is for a caller that is denied because the grant does not apply.
	Hint string
}
