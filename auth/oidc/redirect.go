package oidc

import (
	"net/url"
	"slices"
	"strconv"

	"supercluster/internal/base/fault"
)

// ParseLoopbackRedirect parses the redirect URL of a command-line client (RFC 8252, section 7.3).
// Errors name field.
func ParseLoopbackRedirect(field, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" || !slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, u.Hostname()) ||
		u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, fault.Field(field, "must be an http URL on 127.0.0.1, [::1] or localhost, without a query").
			WithHint("for example, http://localhost:8250/callback")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, fault.Field(field, "the port must be between 1 and 65535").WithHint("omit the port to use any free port")
	}
	return u, nil
}
