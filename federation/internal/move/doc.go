// Package move decides which region is the home of a placement, through planned moves and takeovers.
// docs/adr/0043-order-homes-in-a-chain.md describes the protocol. Package adoption runs it.
//
// A region commits each change of its State to its Raft log, and publishes the result. The states
// of its peers may arrive late, repeatedly and in any order. The caller copies the records.
//
// Invariants:
//
//	I1 two regions accept writes only if a takeover separates their chains
//	I2 a move sets no change aside
//	I3 two chains compete only after a forced takeover
//	I4 a region that leaves a chain knows which of its changes the new chain lacks
//
// A State is not safe for concurrent use. Its methods never modify a chain or a step, so a copy of it
// is a snapshot.
package move
