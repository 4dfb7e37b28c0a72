package rbac

import (
	"regexp"
	"strings"

	"supercluster/internal/redact"
)

// Half of a secret is enough to tell a token from a name that happens to start like one.
var tokenPattern = regexp.MustCompile(TokenPrefix + `[a-z2-7]{16}_[a-z2-7]{26}`)

// ContainsToken reports whether a text contains an API token, or at least half of the secret of one.
func ContainsToken(text string) bool {
	return strings.Contains(text, TokenPrefix) && tokenPattern.MatchString(text)
}

// ContainsJWT reports whether a text contains a JWT.
func ContainsJWT(text string) bool { return redact.ContainsJWT(text) }

// RedactAll is Redact that also removes JWTs.
func RedactAll(text string) string { return redact.All(text) }
