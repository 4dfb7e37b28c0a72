// Package authn identifies the caller of an API: by its client certificate, or by the identity that
// another region attaches to a forwarded call. It also limits clients that have no certificate.
//
// It produces an access.Principal and never authorizes a call: packages core and registry/access do.
// It trusts only certificates that the listener has verified.
//
// Everything here is safe for concurrent use. The tests are in package server, because most of them
// need listeners.
package authn
