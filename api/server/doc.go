// Package server serves the APIs of a node: the gRPC and HTTP listeners, the HTTP/JSON gateway, health
// and reflection. Other packages, such as xds, register their gRPC services with it.
//
// Every call passes through one fixed chain: panic recovery, request ID, logging, metrics,
// authentication (package authn), authorization and quota (package core), decoding and validation.
// HTTP requests take the same chain in process. The package implements no service of the native API:
// those are in package native, with their authorization rows.
//
// Invariants:
//
//	I1 a handler runs only after the row of its method has admitted the caller; only health is public
//	I2 a registered method without a row is denied to every caller and makes Run fail
//	I3 a client that stops reading a response is disconnected in bounded time
//	I4 an error that leaves the process contains the text of a fault, never the text of its cause
//
// New starts no goroutines. Run serves until its context ends, then waits for every goroutine that it
// started. All methods are safe for concurrent use, except RegisterService, which must precede Run.
package server
