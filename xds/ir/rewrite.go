package ir

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"supercluster/registry/policy"
	"supercluster/xds/routing"
)

// Replacement returns the text that replaces the prefix of a route, so that one slash joins it to the
// rest of the path. withSlash means that it also replaces a slash after the prefix. A new prefix that
// ends within a segment, such as `/img-`, gets no slash.
func (r Route) Replacement(to string) (text string, withSlash bool) {
	to = ASCIIPath(to)
	before, after := strings.HasSuffix(r.Prefix, "/"), strings.HasSuffix(to, "/")
	if before && !after && !policy.EndsOpen(to) {
		return to + "/", false
	}
	return to, after && !before
}

// ASCIIPath percent-encodes the bytes of a path that are not ASCII, as a request target requires.
func ASCIIPath(path string) string {
	var b strings.Builder
	for i := range len(path) {
		if path[i] < utf8.RuneSelf {
			b.WriteByte(path[i])
		} else {
			routing.Escape(&b, path[i])
		}
	}
	return b.String()
}

// replacePrefix returns a normalized path that the route matches, with a new prefix.
func (r Route) replacePrefix(path, to string) string {
	to, withSlash := r.Replacement(to)
	rest := strings.TrimPrefix(path, r.Prefix)
	if withSlash {
		rest = strings.TrimPrefix(rest, "/")
	}
	return to + rest
}

var substitutionPart = regexp.MustCompile(`\\[0-9\\]|\$`)

// Expansion converts a substitution of RE2 to a template of package regexp.
func Expansion(substitution string) string {
	return substitutionPart.ReplaceAllStringFunc(ASCIIPath(substitution), func(part string) string {
		switch part {
		case "$":
			return "$$"
		case `\\`:
			return `\`
		}
		return "${" + part[1:] + "}"
	})
}

// Result returns where a route redirects a request, or the path and query that its service receives
// after a rewrite. It is empty if the route does neither.
func (r Route) Result(q Request) string {
	if to := r.Rule.GetRedirect(); to.GetUrl() != "" {
		return locationOf(to.GetUrl(), addressOf(q), q)
	} else if to != nil {
		return redirected(addressOf(q), r, q).String()
	}
	target, _ := q.targets()
	to := r.Rule.GetRewrite()
	path, _, _ := strings.Cut(target, "?")
	if to.GetDropQuery() {
		target = path
	}
	switch {
	case to.GetRegex() != "":
		return substituted(to, target)
	case to.GetPath() != "":
		return ASCIIPath(to.GetPath()) + target[len(path):]
	case to.GetPrefix() != "":
		return r.replacePrefix(target, to.GetPrefix())
	case to.GetDropQuery():
		return target
	}
	return ""
}
