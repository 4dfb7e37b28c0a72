// Package kv serves keys, leases and locks in the native API. Package keyspace implements them.
package kv
