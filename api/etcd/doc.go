// Package etcd serves the etcd v3 API over the keys and leases of package keyspace.
//
// It translates messages and errors. The credential of a call selects its namespace, and package server
// authenticates, admits and audits the call like any other. docs/reference/etcd.md lists the differences
// from etcd.
package etcd
