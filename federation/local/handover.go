package local

// Handover describes the adoptions that have changed the channels of a peer.
type Handover struct {
	// Home is set if the peer is the home of any names here, or is just becoming it.
	Home bool
	// Pending is set while this region is expected to follow an adoption of such names.
	Pending bool
	// Regained is set if the peer has adopted such names back, and its records have yet to arrive.
	Regained bool
	// Awaited is set if this region needs more of the peer's records to follow an adoption by that peer.
	Awaited bool
}
