package routing

import (
	"slices"
	"strings"
)

// Envoy normalizes a path before it matches routes: it resolves dot segments, decodes the escapes of letters, digits
// and -._~, and escapes characters that a path must not contain. It leaves other escapes as the client wrote them,
// and clients differ. So a route table contains a route's prefix in every form in which matching paths may arrive.
// Nearly always that is one.

const (
	// Browsers send these unescaped. Go's net/url escapes them when it parses a path.
	optional = "!'()*[]"
	// All clients send these unescaped, like letters, digits and -._~.
	neverEscaped = "/$&+,:;=@"
	// These always arrive escaped, by the client or by Envoy.
	alwaysEscaped = " \"<>^`{|}"
	hexDigits     = "0123456789ABCDEF"
)

// escaping is how a client treats characters that may be escaped or not.
type escaping int

const (
	minimal escaping = iota // escape as little as possible
	literal                 // escape as the prefix does
	maximal                 // escape whatever any client escapes
)

// EscapedForms returns the forms of a prefix. The first is the one that browsers send.
func EscapedForms(prefix string) []string {
	varies := func(c rune) bool { return c >= 0x80 || !Unreserved(byte(c)) && !strings.ContainsRune(neverEscaped, c) }
	if !strings.ContainsFunc(prefix, varies) {
		return []string{prefix}
	}
	var all []string
	add := func(form string) {
		if !slices.Contains(all, form) {
			all = append(all, form)
		}
	}
	for _, mode := range []escaping{minimal, literal, maximal} {
		form := escaped(prefix, mode)
		add(form)
		if mode != literal {
			add(lowerEscapes(form))
		}
	}
	return all
}

// escaped returns a prefix as Envoy sees it from a client with one way of escaping.
func escaped(prefix string, mode escaping) string {
	var b strings.Builder
	for i := 0; i < len(prefix); i++ {
		c := prefix[i]
		if decoded, ok := Unescape(prefix[i:]); ok {
			i += 2
			switch free := strings.IndexByte(optional, decoded) >= 0; {
			case Unreserved(decoded), free && mode == minimal:
				b.WriteByte(decoded)
			case mode == literal:
				b.WriteString(prefix[i-2 : i+1])
			default:
				Escape(&b, decoded)
			}
			continue
		}
		// A % that does not begin an escape is a literal.
		if c >= 0x80 || strings.IndexByte(alwaysEscaped, c) >= 0 || mode == maximal && (c == '%' || strings.IndexByte(optional, c) >= 0) {
			Escape(&b, c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// Escape writes the percent-encoding of a byte.
func Escape(b *strings.Builder, c byte) {
	b.WriteByte('%')
	b.WriteByte(hexDigits[c>>4])
	b.WriteByte(hexDigits[c&15])
}

// Unescape decodes the escape at the beginning of s.
func Unescape(s string) (byte, bool) {
	if len(s) < 3 || s[0] != '%' {
		return 0, false
	}
	high, low := strings.IndexByte(hexDigits, upper(s[1])), strings.IndexByte(hexDigits, upper(s[2]))
	return byte(high<<4 | low), high >= 0 && low >= 0
}

func upper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}

// Unreserved reports whether Envoy decodes the escape of a character.
func Unreserved(c byte) bool { return unreserved[c] }

var unreserved = alphanumericAnd("-._~")

// alphanumericAnd returns the set of ASCII letters, digits and some other bytes.
func alphanumericAnd(others string) (set [256]bool) {
	for c := range set {
		set[c] = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte(others, byte(c)) >= 0
	}
	return set
}

func lowerEscapes(s string) string {
	b := []byte(s)
	for i := range b {
		if _, ok := Unescape(s[i:]); ok {
			copy(b[i:], strings.ToLower(s[i:i+3]))
		}
	}
	return string(b)
}

// Normalized returns a path as Envoy compares it: without dot segments and needless escapes. The query stays.
func Normalized(path string) string {
	path, query, asks := strings.Cut(path, "?")
	var kept []string
	segments := strings.Split(strings.TrimPrefix(escaped(path, literal), "/"), "/")
	for n, segment := range segments {
		switch segment {
		case ".", "..":
			if segment == ".." {
				kept = kept[:max(0, len(kept)-1)]
			}
			if n == len(segments)-1 {
				kept = append(kept, "")
			}
		default:
			kept = append(kept, segment)
		}
	}
	path = "/" + strings.Join(kept, "/")
	if asks {
		path += "?" + query
	}
	return path
}
