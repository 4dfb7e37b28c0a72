package haproxy

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"supercluster/migrate/conversion"
)

// escapedByEnvoy are the characters that Envoy percent-encodes in a path before it matches routes.
const escapedByEnvoy = "\"<>^`{|}"

// escapedField is field for the path, or for the path with the query, which Envoy leaves as it is.
func (k criterion) escapedField(key string, values []string) ([]match, error) {
	var all []string
	for _, value := range values {
		escaped := escapedPath(value)
		if k.method == "reg" {
			if escaped = orEscaped(value); slices.ContainsFunc(conversion.Tokens(value), excludesEscaped) {
				return nil, errors.New("the gateway percent-encodes characters such as | and < first, so a class cannot exclude them; test for them in a separate rule")
			}
		} else if escaped != value && key != pathKey {
			all = append(all, value)
		}
		if all = append(all, escaped); escaped != value {
			k.differs("The gateway percent-encodes characters such as | and < first, so the test also matches if the client has encoded them.")
		}
	}
	return k.field(key, wholeValue, k.fold, all)
}

// escapedPath returns a literal part of a URL as routes see it.
func escapedPath(value string) string {
	path, _, _ := strings.Cut(value, "?")
	query := value[len(path):]
	for _, c := range escapedByEnvoy {
		if strings.ContainsRune(path, c) {
			path = strings.ReplaceAll(path, string(c), fmt.Sprintf("%%%02X", c))
		}
	}
	return path + query
}

// excludesEscaped reports whether a token is a negated class that matches the escape of a character
// which it excludes.
func excludesEscaped(token string) bool {
	if !strings.HasPrefix(token, "[^") {
		return false
	}
	members := conversion.Bytes(token)
	return bytes.ContainsRune(members, '%') && strings.ContainsFunc(escapedByEnvoy, func(c rune) bool { return !bytes.ContainsRune(members, c) })
}

// orEscaped makes the characters and classes of an expression also match what Envoy turns them into.
func orEscaped(expression string) string {
	tokens := conversion.Tokens(expression)
	for i, token := range tokens {
		if token == "." {
			continue
		}
		members, escapes := conversion.Bytes(token), ""
		if len(members) > 200 && i+1 < len(tokens) && (tokens[i+1] == "*" || tokens[i+1] == "+") && bytes.ContainsRune(members, '%') {
			continue // such as [^/]+, which matches the three characters of an escape
		}
		for _, c := range members {
			if strings.IndexByte(escapedByEnvoy, c) >= 0 {
				escapes += fmt.Sprintf("%%%02X|", c)
			}
		}
		if escapes != "" {
			tokens[i] = "(?:" + escapes + token + ")"
		}
	}
	return strings.Join(tokens, "")
}
