// Package routing normalizes the host and the target of an HTTP request, and matches it against the conditions of a
// route. The built-in proxy and `explain route` both use it, so they select the same route. It follows Envoy, except for
// the differences in docs/traffic/builtin-proxy.md.
//
// Normalizing a request that is already normal, and has only unreserved characters in its path, does not allocate.
// Everything is safe for concurrent use.
package routing
