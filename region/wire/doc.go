// Package wire carries all traffic between the nodes of one region, on one TCP port per node.
//
// It owns the port, the format of frames, and the kinds of connection, which the first frame names: raft (batches of Raft
// messages), snapshot (chunks of one snapshot), node (calls between nodes, from which their liveness follows), probe (one
// question of a node that has not begun) and guest (one call of a node that need not be a member).
// It is Dragonboat's transport, and tests drop, delay, duplicate and reorder frames here.
// It never decides who leads or what is stored.
//
// Invariants:
//
//	I1 no frame is read into memory beyond its kind's limit, and no frame with a wrong checksum is delivered
//	I2 a connection is served only after a first frame that names this region and another member; over TLS the peer's
//	   certificate must be valid for the host of that member. A guest reaches its own handler and nothing else
//	I3 a call is answered once: with its answer, an error of the handler, or a failure of the connection
//	I4 everything that waits has a time limit: dialing, handshake, writing a frame, answering a call
//	I5 connections that are not identified as a member's, however many, keep no member from connecting
//
// All methods may be called concurrently; Handle only before Run.
package wire
