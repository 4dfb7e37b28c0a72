// Package core implements the behavior that all APIs of a node share: admission (authorization and
// quotas), consistency levels and session tokens, writes and their conditions, instance registration,
// forwarding to the home of a record, and watches.
//
// It implements no protocol. An API identifies the caller (see package authn), calls Core.Admit,
// decodes the request, calls the core and encodes the result. The messages of the native API serve as
// plain data types. Package registry validates records and builds transactions, and package
// registry/access decides permissions.
//
// Invariants:
//
//	I1 an API calls Caller.Decide before it touches a resource, and stops if that fails
//	I2 after Writes.Write succeeds, reads on this node include the write, unless the view lags by more than SettleTimeout
//	I3 a read fails rather than return older data than its level and session tokens require
//	I4 a bounded read fails rather than return data of any region that exceeds its maximum age
//
// New starts no goroutines. Everything here is safe for concurrent use.
package core
