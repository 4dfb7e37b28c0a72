// Package naming defines the names of clusters and routes, which are the same in every region and for every kind of client.
//
// All functions are safe for concurrent use.
package naming
