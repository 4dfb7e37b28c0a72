package httpsource

import (
	"slices"
	"strings"
)

const useHTTPS = "the port seems to expect TLS; use https:// in the address"

// HandshakeHint returns the likely cause of an error on a connection that has not had a response yet,
// or "". It takes text, because gRPC does not keep the types of errors.
func HandshakeHint(scheme, text string) string {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
	}
	closed := has("EOF", "connection reset", "broken pipe")
	switch {
	case scheme == "http" && (closed || has("malformed HTTP", "frame too large")):
		return useHTTPS
	case has("remote error: tls") && has("certificate", "handshake failure"):
		return "the source requires a client certificate that it trusts; check tls.client_secret"
	case has("x509:"):
		return "check tls.ca and tls.server_name"
	case has("does not look like a TLS handshake"), closed && has("handshake failed"):
		return "the port does not seem to use TLS; use http:// in the address"
	case closed:
		return "use http:// if the port has no TLS, or check tls.client_secret if it requires a client certificate"
	}
	return ""
}
