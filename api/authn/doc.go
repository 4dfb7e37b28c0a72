// Package authn identifies the caller of an API: by its token, by its client certificate, or by the
// identity that another region attaches to a forwarded call. It limits clients that have not
// authenticated, and rejects tokens in places where they would leak.
//
// It produces an access.Principal and never authorizes a call: packages core and registry/access do.
// It trusts only certificates that the listener has verified. No error contains a token.
//
// Everything here is safe for concurrent use. The tests that need listeners are in package server.
package authn
