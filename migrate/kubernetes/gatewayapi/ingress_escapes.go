package gatewayapi

import (
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
	"supercluster/migrate/nginx"
	"supercluster/xds/routing"
)

// finalNewline can follow what precedes `$` in an expression of NGINX.
const finalNewline = `(?:%0[aA])?`

var (
	// unreservedPath matches the paths that have only one spelling after the proxies have normalized them.
	unreservedPath = lazy.Regexp(`^[\w/.~-]*$`)
	// endAnchor matches a `$` that does not start a variable.
	endAnchor = lazy.Regexp(`\$[^\w{]|\\Z`)
)

// anyEncoding makes an expression match its characters whether or not they are percent-encoded, because NGINX matches the decoded
// path. An escape in the expression stands for its character.
func anyEncoding(expression string) string {
	var b strings.Builder
	tokens := conversion.Tokens(expression)
	for i := 0; i < len(tokens); i++ {
		if escape := strings.Join(tokens[i:min(i+3, len(tokens))], ""); len(escape) == 3 {
			if _, ok := routing.Unescape(escape); ok {
				b.WriteString(`\x` + escape[1:])
				i += 2
				continue
			}
		}
		if tokens[i] == "$" {
			b.WriteString(`\n?`)
		}
		b.WriteString(tokens[i])
	}
	return nginx.PathExpression(b.String())
}

func anyEncodingOf(path string) string { return anyEncoding(regexp.QuoteMeta(path)) }

func escapeSpaces(path string) string { return strings.ReplaceAll(path, " ", "%20") }

// orPlain returns an expression for all encodings of a path. If that is too large, only a path without a protection can do with
// the plain one.
func (c *cluster) orPlain(p ingressPath, encoded, plain string) string {
	if c.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Match: &pb.RouteMatch{Regex: encoded}}) != nil &&
		!c.isProtected(p.in) {
		return plain
	}
	return encoded
}

// expressionFor returns the expression for the requests of a path on a host with use-regex.
func (c *cluster) expressionFor(p ingressPath) string {
	if _, err := regexp.Compile(startingWith(p.text)); err != nil {
		return startingWith(p.text)
	}
	return c.orPlain(p, startingWith(anyEncoding(p.text)), startingWith(p.text))
}

// acceptEscapes widens the match for a literal path, so that /%40admin does not avoid the rules for /@admin.
func (c *cluster) acceptEscapes(p ingressPath, m *match) *match {
	if m.closed || unreservedPath().MatchString(p.text) {
		return m
	}
	pattern := anyEncodingOf(p.text)
	switch p.kind {
	case "Exact":
	case "Prefix":
		pattern = anyEncodingOf(strings.TrimRight(p.text, "/")) + "(?:/.*)?"
	default:
		pattern += ".*"
	}
	if pattern = c.orPlain(p, pattern, ""); pattern != "" {
		if m.conditions = (&pb.RouteMatch{Regex: pattern}); !m.check(p.spec.get("path"), m.conditions) {
			m.closePath(p.text)
		}
	}
	return m
}

// withFinalNewline returns the routes that make a restriction of a snippet also apply to its paths with a line feed at the end.
func withFinalNewline(s snippetRoute) []snippetRoute {
	wider, path, pattern := s, onlyPath(s.conditions), s.conditions.GetRegex()
	wider.conditions = proto.CloneOf(s.conditions)
	switch {
	case !s.restricts() || path+pattern == "":
		return []snippetRoute{s}
	case path != "" && s.action != nil: // a route for a single path can be combined with any location
		wider.conditions.Path, wider.conditions.Regex = path+"%0A", ""
		return []snippetRoute{s, wider}
	case pattern == "":
		pattern = regexp.QuoteMeta(path)
	}
	wider.conditions.Path, wider.conditions.Regex = "", "(?:"+pattern+")"+finalNewline
	return []snippetRoute{wider}
}
