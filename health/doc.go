// Package health runs the health checks of a region and writes their results to the registry.
//
// It runs active checks (HTTP, HTTPS, TCP, TLS, UDP, gRPC, h2ping), evaluates alias checks, receives the heartbeats of
// TTL and external checks, and divides them among the nodes of the region.
// Each check has one owner, a live node chosen by rendezvous hashing: every node computes the same owner
// without communication, and when a node dies only its checks move. A client may send a heartbeat to any node, which
// forwards it to the owner over the node channel. The package writes check status records, and removes instances that
// have deregister_after and stayed critical for that long. Which endpoints a client gets is decided elsewhere
// (registry/plan). Instances of other regions are neither checked nor expired here: their region does that, and their
// records arrive with their health.
//
// A transition is a change of a check's health: passing, warning or critical.
//
// Invariants:
//
//	I1 only transitions are written, and at a limited rate new outputs of checks that stay warning or critical; a
//	   report also writes a new output; a probe, heartbeat or report that changes nothing causes no write
//	I2 a transition is retried until it is written, a newer one replaces it, or its check is deleted or has another owner
//	I3 a check that is deregistered or drains is not probed again once the view shows it
//	I4 probes use no proxy, and connect to no link-local or metadata address unless allowed, also after a redirect; an
//	   HTTP or HTTPS check never connects to a port of this process, and a check that was written with a
//	   tenant-bound credential never connects to loopback
//	I5 memory, probes in flight, queues and messages are bounded, whatever targets and clients do
//	I6 a pause of this process makes no instance critical: failures of probes that were in flight do not count, and TTL
//	   checks that expire after the pause, or together with most others, get one more TTL, once
//	I7 an instance that recovered is never removed, nor are many instances at once
//	I8 the header values and the body of a check never appear in its output
//
// Observed, Heartbeat, Report and HandleHeartbeat are safe for concurrent use. Run may be called once.
package health
