// Package demo runs the example shop of `supercluster dev --demo`: HTTP backends on loopback, the
// documents that describe them, and optionally a gateway and two sidecars with light traffic.
//
// The demo is an ordinary client of the regions. It writes documents as `supercluster apply` does,
// the servers probe the backends, and the proxies report the traffic.
//
// Invariants:
//
//	I1 everything listens on loopback, and nothing outlives Run
//	I2 a data directory receives the routes, policies and configuration once, so a restart keeps the
//	   user's changes; instances and whatever else has a port or a path are written on every start
//
// Concurrent calls of Run need different regions and directories.
package demo
