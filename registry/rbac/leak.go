package rbac

import "strings"

// ContainsToken reports whether a text contains an API token, or at least half of the secret of one.
func ContainsToken(text string) bool {
	// Half of a secret is enough to tell a token from a name that happens to start like one.
	const length = accessorLength + 1 + 26
	isBase32 := func(s string) bool { return strings.TrimLeft(s, "abcdefghijklmnopqrstuvwxyz234567") == "" }
	for {
		if _, text, _ = strings.Cut(text, TokenPrefix); len(text) < length {
			return false
		}
		if text[accessorLength] == '_' && isBase32(text[:accessorLength]) && isBase32(text[accessorLength+1:length]) {
			return true
		}
	}
}
