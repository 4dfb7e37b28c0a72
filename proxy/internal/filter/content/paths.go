package content

import (
	"fmt"
	"net/url"
	"strings"
)

// decodePath rejects a path that is not the plain spelling of a name, since it could avoid the route that
// the plain spelling matches.
func decodePath(path string) (decoded string, ok bool) {
	decoded, err := url.PathUnescape(path)
	return decoded, err == nil && strings.Count(decoded, "/") == strings.Count(path, "/") && !strings.Contains(decoded, "//") &&
		!strings.ContainsFunc(decoded, func(c rune) bool { return c < ' ' || c == 0x7f || c == '\\' || c == '?' })
}

// plainSpelling returns the spelling of a path that routes and access rules are certain to match.
func plainSpelling(path string) string {
	decoded, ok := decodePath(path)
	if !ok {
		return path
	}
	plain := make([]byte, 0, len(path))
	for _, c := range []byte(decoded) {
		if c >= 0x80 || strings.IndexByte(" \"#%<>^`{|}", c) >= 0 {
			plain = fmt.Appendf(plain, "%%%02X", c)
		} else {
			plain = append(plain, c)
		}
	}
	return string(plain)
}

// belowRoot returns the name of a file within the root, which is empty or starts with a slash. The prefix
// must end with a segment, or /assetsprivate would avoid a route for /assets/private.
func belowRoot(decoded, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(decoded, strings.TrimSuffix(prefix, "/"))
	if name == "" {
		return "", ok && strings.HasSuffix(prefix, "/")
	}
	for segment := range strings.SplitSeq(name, "/") {
		if segment == "." || segment == ".." {
			return "", false
		}
	}
	return name, ok && name[0] == '/'
}
