// Package native implements the gRPC services of api/proto, which the CLI and the HTTP gateway call.
//
// services.go lists each service with its authorization rows. A handler converts the request, calls
// package core or a dependency from Config, and converts the result. The package has no listeners and
// does not authenticate, charge quotas or check the rules of the proto files: package server does that
// before a handler runs, and passes the caller in the context (see core.CallFrom).
//
// Invariants:
//
//	I1 a handler touches a resource only after access.Decide has allowed that resource
//	I2 after a write has returned, reads on this node include it
//	I3 a client that stops reading a stream blocks one send and is disconnected in bounded time
//
// New starts no goroutines. All methods are safe for concurrent use. The tests are in package server,
// because they call the handlers through a whole server.
package native
