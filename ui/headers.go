package ui

import (
	"net/http"
	"strings"
)

// policy is the content security policy. It ends with connect-src, so that origins can be appended.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types svelte-trusted-html; connect-src 'self'"

// setSecurityHeaders omits Strict-Transport-Security, which would apply to every port of the host.
func setSecurityHeaders(h http.Header, servers []string) {
	h.Set("Content-Security-Policy", strings.Join(append([]string{policy}, servers...), " "))
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
	// With no-referrer, some browsers send `Origin: null` with the page's own writes.
	h.Set("Referrer-Policy", "strict-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
}
