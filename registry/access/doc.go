// Package access decides whether a caller may make a request.
//
// It defines principals, verbs, the built-in roles, the compiled form of rules, and Decide, the one
// decision function of all listeners. Package authn authenticates callers, and package rbac holds
// the stored roles and bindings.
//
// Invariants:
//
//	I1 a request that no rule allows is denied, as is any unknown verb, kind or role
//	I2 a context without a principal is anonymous, and an anonymous caller may do nothing
//	I3 a request without a tenant covers the whole region, so it requires a region-wide permission
//
// All functions are pure and safe for concurrent use.
package access
