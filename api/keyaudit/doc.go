// Package keyaudit describes calls on keys, leases and etcd users for the audit log, in the native and the etcd API.
//
// No result contains a value or a password, and each has a bounded size. The functions are pure and safe for
// concurrent use.
package keyaudit
