// Package webui implements `supercluster ui`, which serves the web UI on loopback and forwards its
// API calls to the region with the credentials of the current context.
//
// Invariants:
//
//	I1 only a request with the secret of this process is forwarded, and the secret itself is not
//	I2 the credentials of the context never reach the browser, and the page cannot end their login
//	I3 a write is sent to another server only if the first one cannot have received it
//
// The proxy is safe for concurrent use.
package webui
