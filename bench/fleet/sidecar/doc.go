// Package sidecar simulates an Envoy on a delta ADS stream, cheaply enough to run ten thousand in one process.
//
// A Sidecar has one TLS connection and one goroutine. It follows Envoy in what a server can observe:
//
//   - It subscribes to all clusters, then to the endpoints and secrets that they name. When these have arrived it
//     subscribes to all listeners, and then to their routes, virtual hosts and secrets.
//   - It acknowledges every response. After the first load, it acknowledges changed clusters only when it has received
//     their endpoints again.
//   - When a stream ends, it waits for a random time below a doubling limit, connects to the next server, and repeats
//     its subscriptions with initial_resource_versions.
//   - It pings the server every 10 seconds, and reports statistics at the interval of its bootstrap on a second stream.
//   - It keeps a third stream open for load reports, if its bootstrap has them.
//
// Unlike Envoy, it accepts every resource that it can decode, never requests one on demand, does not time out pings or
// initial fetches, and opens all streams on the same connection.
//
// Sidecars share a Decoder and Counters. Both, and the methods of a Sidecar, are safe for concurrent use.
package sidecar
