package router

import (
	"path"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
	"supercluster/xds/urlpath"
)

var (
	unescapeSlashes    = strings.NewReplacer("%2F", "/", "%2f", "/")
	unescapeSeparators = strings.NewReplacer("%2F", "/", "%2f", "/", "%5C", "/", "%5c", "/")
	// Servlet containers read /..;a/ as /../, so it must be routed as that.
	dotsWithParameters = regexp.MustCompile(`([/\\](?:\.|%2[eE]){1,2});[^/]*`)
)

// normalize gives a request the host and the target that routes see, and reports whether both are valid.
// OriginalTarget becomes what a backend receives without a rewrite. It differs only with keep_slashes.
func (h *handler) normalize(r *message.Request) bool {
	if name, port := message.SplitPort(r.Authority); strings.HasSuffix(name, ".") {
		r.Authority = strings.TrimSuffix(name, ".") + port
		r.OriginalAuthority = r.Authority
	}
	if !validAuthority(r.Authority) || !validTarget(r.Target, !strings.HasPrefix(r.Protocol, "HTTP/1")) {
		return false
	}
	sent, _, _ := strings.Cut(r.Target, "?")
	if isPlain(sent) {
		return true
	}
	merge, keep, query := h.settings.GetNormalizeSlashes(), h.settings.GetKeepSlashes(), r.Target[len(sent):]
	if !validEscapes(sent, keep) {
		return false
	}
	if merge && !keep {
		sent = unescapeSeparators.Replace(sent)
	}
	if strings.Contains(sent, ";") {
		sent = dotsWithParameters.ReplaceAllString(sent, "$1")
	}
	forwarded := urlpath.Normalized(strings.ReplaceAll(sent, `\`, "/"))
	routed := forwarded
	if merge {
		var dots bool
		// A backend might not resolve the dot segments, and serve a path that no route has matched.
		if routed, dots = mergeSlashes(unescapeSlashes.Replace(forwarded)); dots || !keep {
			forwarded = routed
		}
	}
	r.Target, r.OriginalTarget = routed+query, forwarded+query
	return true
}

// validAuthority also rejects a port that is not a number, with which a backend could see another host.
func validAuthority(authority string) bool {
	name, port := message.SplitPort(authority)
	return name != "" && httpguts.ValidHostHeader(name) && !strings.Contains(name, "%") &&
		(name[0] == '[' && name[len(name)-1] == ']' || !strings.Contains(name, ":")) && len(strings.TrimRight(port, "0123456789")) <= 1
}

// validTarget accepts bytes beyond ASCII only if binary is set. Envoy accepts them except in HTTP/1.
func validTarget(target string, binary bool) bool {
	for n := range len(target) {
		if c := target[n]; c <= ' ' || c == 0x7f || c == '#' || c > 0x7f && !binary {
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
		case !urlpath.Unreserved(c):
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
		if c, ok := urlpath.Unescape(path[n:]); ok && c != 0 {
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
	if c, ok := urlpath.Unescape(s); ok {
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
