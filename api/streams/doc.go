// Package streams ends open streams whose callers lose access.
//
// A Guard knows every open stream of a node. When roles, bindings or access settings change, it
// authenticates the affected callers again and repeats the decisions that their streams rely on. When
// a token is revoked or expires, it ends the streams of that token. A new token causes no work, and a
// stream has no goroutine or timer of its own.
//
// Invariants:
//
//	I1 a stream that is no longer allowed ends within one tick, plus the time to check all streams
//	I2 Stream.Verify fails for such a stream as soon as the node's policy has the change
//	I3 a stream that is still allowed is not interrupted
//
// All types are safe for concurrent use.
package streams
