// Package redact removes API tokens and JWTs from text. It is separate from registry/rbac so that
// clients can use it. It has no state and is safe for concurrent use.
package redact

import (
	"regexp"
	"strings"
)

// An API token is TokenPrefix, the accessor, an underscore, the secret and a checksum, the last three
// in the characters of Alphabet.
const (
	TokenPrefix    = "sct_"
	AccessorLength = 16
	SecretLength   = 52
	ChecksumLength = 7
	Alphabet       = "abcdefghijklmnopqrstuvwxyz234567"

	secretStart = len(TokenPrefix) + AccessorLength + 1
	tokenLength = secretStart + SecretLength + ChecksumLength
)

// jwtPrefix starts every JWT: it is the base64 encoding of the first bytes of a JSON object.
const jwtPrefix = "eyJ"

var jwtPattern = regexp.MustCompile(jwtPrefix + `[\w-]{8,}\.[\w-]{3,}\.[\w-]*`)

// ContainsJWT reports whether a text contains a JWT.
func ContainsJWT(text string) bool {
	return strings.Contains(text, jwtPrefix) && jwtPattern.MatchString(text)
}

// All is Tokens that also removes JWTs.
func All(text string) string {
	if strings.Contains(text, jwtPrefix) {
		text = jwtPattern.ReplaceAllLiteralString(text, "[redacted]")
	}
	return Tokens(text)
}

// Tokens removes the secret from every token in a text, including truncated ones. It keeps the
// accessors.
func Tokens(text string) string {
	if !strings.Contains(text, TokenPrefix) {
		return text
	}
	var out strings.Builder
	for {
		i := strings.Index(text, TokenPrefix)
		if i < 0 {
			return out.String() + text
		}
		end := i + len(TokenPrefix)
		if at := i + secretStart; at < len(text) && text[at-1] == '_' && strings.Trim(text[end:at-1], Alphabet) == "" {
			if rest := strings.TrimLeft(text[at:min(len(text), i+tokenLength)], Alphabet); len(rest) < min(len(text), i+tokenLength)-at {
				out.WriteString(text[:at] + "[redacted]")
				text = text[min(len(text), i+tokenLength)-len(rest):]
				continue
			}
		}
		out.WriteString(text[:end])
		text = text[end:]
	}
}
