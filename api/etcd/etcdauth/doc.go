// Package etcdauth authenticates the callers of the etcd API, selects their namespaces, and serves etcd's
// Auth service. docs/guides/etcd-authentication.md describes the behaviour.
//
// Each namespace has its own etcd users and roles. They are stored as access settings in the system shard,
// and compiled to an access.Principal, so package access makes every decision.
//
// Invariants:
//
//	I1 an etcd user has no permission outside its namespace
//	I2 only a caller with all permissions of the user root can change users and roles
//	I3 selecting a namespace grants nothing, and neither does disabling authentication
//	I4 a password is stored only as a bcrypt hash, and no error contains a password or a token
//
// An Authenticator is safe for concurrent use.
package etcdauth
