// Package urlpath predicts the forms in which request paths reach Envoy's routes, and finds example paths for regular
// expressions.
//
// All functions are safe for concurrent use.
package urlpath
