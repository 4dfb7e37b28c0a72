package rbac

import (
	"regexp"
	"strings"
)

// jwtPrefix starts every JWT: it is the base64 encoding of the first bytes of a JSON object.
const jwtPrefix = "eyJ"

var (
	// Half of a secret is enough to tell a token from a name that happens to start like one.
	tokenPattern = regexp.MustCompile(TokenPrefix + `[a-z2-7]{16}_[a-z2-7]{26}`)
	jwtPattern   = regexp.MustCompile(jwtPrefix + `[\w-]{8,}\.[\w-]{3,}\.[\w-]*`)
)

// ContainsToken reports whether a text contains an API token, or at least half of the secret of one.
func ContainsToken(text string) bool {
	return strings.Contains(text, TokenPrefix) && tokenPattern.MatchString(text)
}

// ContainsJWT reports whether a text contains a JWT.
func ContainsJWT(text string) bool {
	return strings.Contains(text, jwtPrefix) && jwtPattern.MatchString(text)
}

// RedactAll is Redact that also removes JWTs.
func RedactAll(text string) string {
	if strings.Contains(text, jwtPrefix) {
		text = jwtPattern.ReplaceAllLiteralString(text, "[redacted]")
	}
	return Redact(text)
}
