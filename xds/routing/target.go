package routing

import (
	"path"
	"regexp"
	"strings"
)

var (
	unescapeSlashes    = strings.NewReplacer("%2F", "/", "%2f", "/")
	unescapeSeparators = strings.NewReplacer("%2F", "/", "%2f", "/", "%5C", "/", "%5c", "/")
	// Servlet containers read /..;a/ as /../, so it must be routed as that.
	dotsWithParameters = regexp.MustCompile(`([/\\](?:\.|%2[eE]){1,2});[^/]*`)
)

// Slashes has the path settings of a listener: normalize_slashes and keep_slashes.
type Slashes struct{ Normalize, Keep bool }

// NormalizeTarget returns the path and query that routes see, and those that a backend receives without a rewrite. They
// differ only with Keep. The target must pass ValidTarget. ok is false if its path has an escape that must be rejected.
func NormalizeTarget(target string, s Slashes) (routed, forwarded string, ok bool) {
	sent, _, _ := strings.Cut(target, "?")
	if isPlain(sent) {
		return target, target, true
	}
	if !validEscapes(sent, s.Keep) {
		return "", "", false
	}
	query := target[len(sent):]
	if s.Normalize && !s.Keep {
		sent = unescapeSeparators.Replace(sent)
	}
	if strings.Contains(sent, ";") {
		sent = dotsWithParameters.ReplaceAllString(sent, "$1")
	}
	forwarded = Normalized(strings.ReplaceAll(sent, `\`, "/"))
	routed = forwarded
	if s.Normalize {
		var dots bool
		// A backend might not resolve the dot segments, and serve a path that no route has matched.
		if routed, dots = mergeSlashes(unescapeSlashes.Replace(forwarded)); dots || !s.Keep {
			forwarded = routed
		}
	}
	return routed + query, forwarded + query, true
}

// ValidTarget accepts bytes beyond ASCII. Envoy does so except in HTTP/1.
func ValidTarget(target string) bool {
	for n := range len(target) {
		if c := target[n]; c <= ' ' || c == 0x7f || c == '#' {
			return false
		}
	}
	return strings.HasPrefix(target, "/")
}

// isPlain reports whether no normalization can change a path.
func isPlain(path string) bool {
	for n := 1; n < len(path); n++ {
		switch c := path[n]; {
		case c == '/' || c == '.':
			if path[n-1] == '/' {
				return false
			}
		case !Unreserved(c):
			return false
		}
	}
	return true
}

// validEscapes rejects %00, and a lone percent sign that decoding would turn into an escape, as in %%32e.
// If strict, it rejects every lone one.
func validEscapes(path string, strict bool) bool {
	for n := range len(path) {
		if path[n] != '%' {
			continue
		}
		if c, ok := Unescape(path[n:]); ok && c != 0 {
			continue
		} else if ok || strict {
			return false
		}
		if rest, ok := cutHexDigit(path[n+1:]); ok {
			if _, ok := cutHexDigit(rest); ok {
				return false
			}
		}
	}
	return true
}

// cutHexDigit removes a leading hexadecimal digit, which may be escaped.
func cutHexDigit(s string) (rest string, found bool) {
	const digits = "0123456789abcdefABCDEF"
	if c, ok := Unescape(s); ok {
		return s[3:], strings.IndexByte(digits, c) >= 0
	}
	if s == "" {
		return "", false
	}
	return s[1:], strings.IndexByte(digits, s[0]) >= 0
}

// mergeSlashes returns a path with single slashes and without dot segments, and whether it had any.
func mergeSlashes(p string) (merged string, dots bool) {
	closed := p + "/"
	merged, dots = path.Clean(p), strings.Contains(closed, "/./") || strings.Contains(closed, "/../")
	if last := p[strings.LastIndexByte(p, '/')+1:]; merged != "/" && (last == "" || last == "." || last == "..") {
		merged += "/"
	}
	return merged, dots
}

// Parameter returns the first query parameter of a target with a name, without decoding it.
func Parameter(target, name string) (string, bool) {
	_, all, _ := strings.Cut(target, "?")
	for all != "" {
		var pair string
		pair, all, _ = strings.Cut(all, "&")
		if key, value, _ := strings.Cut(pair, "="); key == name {
			return value, true
		}
	}
	return "", false
}
