// Package cidr computes with sets of IP networks, such as the clients that a listener admits.
//
// All functions are safe for concurrent use.
package cidr
