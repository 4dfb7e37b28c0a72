package nginx

import (
	"bytes"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"supercluster/migrate/conversion"
	"supercluster/xds/routing"
)

// reserved are the printable characters whose escapes the gateway does not decode before it matches a path.
const reserved = " !\"#$%&'()*+,:;<=>?@[\\]^`{|}"

// staysEscaped reports whether routes see the escape of a byte, where NGINX sees the byte.
func staysEscaped(c byte) bool { return c != '/' && !routing.Unreserved(c) }

// orEncoded makes a character or a class match the escapes of its members, and no part of any other
// escape. rest are the tokens after it.
func orEncoded(t string, rest []string) string {
	if t[0] >= utf8.RuneSelf {
		return "(?:(?i:" + escapePath(t) + ")|" + t + ")"
	}
	if t == "." && repeatsFreely(rest) {
		return t
	}
	members := conversion.Bytes(t)
	switch {
	case !slices.ContainsFunc(members, staysEscaped):
		return t
	case repeatsFreely(rest) && hasAllEscapes(members):
		return t // such as [^/]+
	case t == ".":
		return "(?:%..|[^%])"
	case string(members) == "%":
		return "(?:%25)"
	case slices.Contains(members, '%'):
		t = withoutPercent(t)
	}
	return "(?:" + escapesOf(members) + "|" + t + ")"
}

// repeatsFreely reports whether tokens start with `*` or `+`, and no class follows that could match
// the digits of an escape.
func repeatsFreely(rest []string) bool {
	if len(rest) == 0 || rest[0] != "*" && rest[0] != "+" {
		return false
	}
	for _, t := range rest[1:] {
		if t != "?" && t != ")" && !opensGroup(t) {
			return len(t) == 1 || !bytes.ContainsAny(conversion.Bytes(t), hexDigits)
		}
	}
	return true
}

const hexDigits = "0123456789ABCDEFabcdef"

// hasAllEscapes reports whether a class has every byte that stays escaped, and the digits of escapes.
func hasAllEscapes(members []byte) bool {
	for n := range 256 {
		if c := byte(n); bytes.IndexByte(members, c) < 0 && (staysEscaped(c) || strings.IndexByte(hexDigits, c) >= 0) {
			return false
		}
	}
	return true
}

// escapesOf returns an expression for the escapes of some bytes.
func escapesOf(members []byte) string {
	var parts []string
	var full string // the first digits after which every escape is that of a member
	for high := range byte(16) {
		lows, all := "", true
		for low := range byte(16) {
			switch c := high<<4 | low; {
			case bytes.IndexByte(members, c) < 0:
				all = all && routing.Unreserved(c)
			case staysEscaped(c):
				lows += hexDigits[low : low+1]
			}
		}
		switch {
		case len(lows) == 1 && (!all || len(members) < 16):
			parts = append(parts, fmt.Sprintf("%%%X%s", high, lows))
		case all:
			full += hexDigits[high : high+1]
		case lows != "":
			parts = append(parts, fmt.Sprintf("%%%X[%s]", high, lows))
		}
	}
	if full != "" {
		parts = append(parts, "%["+full+"][0-9A-F]")
	}
	escapes := strings.Join(parts, "|")
	if strings.ContainsAny(escapes, "ABCDEF") {
		return "(?i:" + escapes + ")"
	}
	return escapes
}

// withoutPercent removes the percent sign from a class.
func withoutPercent(class string) string {
	re, err := syntax.Parse(class, syntax.Perl)
	if err != nil || re.Op != syntax.OpCharClass {
		return "[^%]" // the parser has turned it into a dot
	}
	var kept []rune
	for r := range slices.Chunk(re.Rune, 2) {
		if r[0] < '%' {
			kept = append(kept, r[0], min(r[1], '%'-1))
		}
		if r[1] > '%' {
			kept = append(kept, max(r[0], '%'+1), r[1])
		}
	}
	re.Rune = kept
	return re.String()
}
