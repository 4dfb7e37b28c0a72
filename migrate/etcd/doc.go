// Package etcd copies the keys and leases of an etcd cluster or snapshot file into a namespace.
//
// It only reads from etcd. Every copy is a pass that compares both sides in key order and writes the
// differences, so the first copy, a rerun, a dry run and a verification share one code path. Memory
// grows with the number of leases, but not with the number of keys. No report or error contains a
// value or a password. A Source serves one import at a time.
package etcd
