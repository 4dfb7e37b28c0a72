// Package kv serves keys, leases and locks in the native API. It validates and translates requests, and
// bounds responses. Package keyspace authorizes and implements them.
//
// The services are safe for concurrent use.
package kv
