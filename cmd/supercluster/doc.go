// Command supercluster is the only binary: a development region (dev), a node of a region (server),
// the callout servers (auth, waf), and the client commands (package cli and its subpackages).
//
// This package is the only composition root. wire.go creates the parts of a node, connects them
// and lists them in start order. commands.go assembles the command tree. Neither makes a decision
// that a part could make.
package main
