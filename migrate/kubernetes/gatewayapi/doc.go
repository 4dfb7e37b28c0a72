// Package gatewayapi translates objects of the Kubernetes Gateway API, and Ingresses, to gateways, routes and policies.
//
// One translator evaluates listeners, attachment, matches and filters for two destinations. Translate serves the
// controller, which knows the whole cluster and needs statuses. Import serves `import gateway-api`, which may know only a
// part of it and needs a verdict for every field. Objects are read as trees of fields that remember whether they were used,
// so a field from another version of the API is noticed.
//
// Invariants:
//
//	I1 a rule with a filter, a policy or a field that is not understood rejects its requests, and keeps them from other routes
//	I2 a reference to another namespace has an effect only if that namespace allows it
//	I3 in a cluster, the documents of a route depend on no other route, so a change rewrites only its own; the only
//	   exception is a path that is not valid and could mean any path, which closes only routes of its own namespace
//
// The package does no I/O and is safe for concurrent use.
package gatewayapi
