// Package outbound builds the resources with which a transparent sidecar forwards the redirected
// connections of its application. docs/adr/0048-transparent-outbound.md explains the design.
//
// A Table maps the addresses that the sidecars of a namespace know to ports of services. The listener's
// matcher and the domains of virtual hosts contain those addresses. Filter chains never do, because
// Envoy drains the connections of a chain that changes.
//
// The package does no I/O, and its output depends only on its input. Its types are not safe for concurrent use.
package outbound
