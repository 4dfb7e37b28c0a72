// Package envoyconf has the names, defaults, matchers and encoding that all builders of Envoy configuration share, and the
// directories that a proxy may read.
//
// All functions are safe for concurrent use.
package envoyconf
