// Command supercluster runs the nodes of a region, the built-in proxy and the callout servers, and is their command-line client.
//
// Package commands assembles the command tree. Package cli and its subpackages have the client commands, internal/servers has
// those that run package node, and internal/callout has auth and waf.
package main
