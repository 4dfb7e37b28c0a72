// Package urlpath finds the prefix of a route, and example paths for regular expressions.
//
// All functions are safe for concurrent use.
package urlpath
