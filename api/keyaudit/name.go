package keyaudit

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"supercluster/region/record"
	"supercluster/registry/access"
)

// maxKey is the length at which an escaped key is cut. Both ends of a range fit into one name of the log.
const maxKey = 480

// lengthMark ends a key that was cut.
const lengthMark = `\...(%d bytes)`

// Name returns the keys of a request as KEY, PREFIX* or [FROM, TO). Other names are returned as they are.
func Name(r *access.Request) string {
	switch {
	case r.Kind != access.KindKV || r.Match == access.MatchAny:
		return r.Name
	case r.Match == access.MatchPrefix || r.Match == access.MatchRange && r.End == record.PrefixEnd(r.Name):
		return escape(r.Name) + access.Wildcard
	case r.Match == access.MatchRange:
		return "[" + escape(r.Name) + ", " + escape(r.End) + ")"
	default:
		return escape(r.Name)
	}
}

// special reports whether a character is written as \xNN, because it is invisible or has a meaning in a name.
func special(r rune) bool {
	return r == '\\' || r == '*' || r == '[' || r == utf8.RuneError || !unicode.IsPrint(r)
}

// escape makes a key printable. A long one ends with its length.
func escape(key string) string {
	if len(key) <= maxKey && !strings.ContainsFunc(key, special) {
		return key
	}
	var text []byte
	for rest := key; rest != ""; {
		if len(text) >= maxKey {
			return string(fmt.Appendf(text, lengthMark, len(key)))
		}
		r, size := utf8.DecodeRuneInString(rest)
		if special(r) {
			text, size = fmt.Appendf(text, `\x%02x`, rest[0]), 1
		} else {
			text = append(text, rest[:size]...)
		}
		rest = rest[size:]
	}
	return string(text)
}
