// Package heal detects that this region has lost data, and takes it back from the peers.
//
// A region that was started from old data or from none, or that runs twice, contradicts the channel
// heads that it signed before. When a peer presents such a head, the Fence stops the exports. The
// Healer then reads the peers' copies of this region's channels, restores its settings and records,
// and starts a new incarnation. The Verifier compares imported channels with their sources.
//
// Invariants:
//
//	I1 a region fences itself only for a head that it signed, and only when this node is up to date
//	I2 only data that this region signed is recovered, and later local changes are not overwritten
//	I3 the fence ends when every peer has responded and all their records are written, or when an
//	   operator accepts the loss; only two running copies of a region stop waiting by themselves
//
// All methods are safe for concurrent use, except Heal, which only the leader calls.
package heal
