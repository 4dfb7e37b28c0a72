// Package callout implements `supercluster auth` and `supercluster waf`, the gRPC servers that proxies call for each request.
// Both register themselves as instances, and deregister before they stop. A command is not safe for concurrent use.
package callout
