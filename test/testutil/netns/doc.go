// Package netns simulates Linux hosts with network namespaces, for tests and benchmarks. It requires root and the
// program ip.
//
// The bridge that joins the hosts has its own namespace, so no packet can leave and the machine's network is never
// changed. The namespaces have no names, and disappear with the last process that uses them.
//
// A Host is safe for concurrent use, and a Network is not.
package netns
