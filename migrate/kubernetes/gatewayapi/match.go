package gatewayapi

import (
	"cmp"
	"regexp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// A path prefix ranks by its length. The specification leaves the rank of expressions open.
const (
	maxPath   = 1024
	rankRegex = maxPath + 1
	rankExact = maxPath + 2
	// maxPairs is the limit on the headers, and on the query parameters, of a match.
	maxPairs = 16
)

// match is one of the alternative matches of a rule.
type match struct {
	*checker
	// whole is set if the match has a part of the requests of another, and ranks like it.
	whole      *match
	spec       *field
	conditions *pb.RouteMatch
	// prefix is the path prefix without a trailing slash, if isPrefix is set.
	prefix   string
	isPrefix bool
	// rank is that of the path.
	rank int
	// length is that of the path's expression.
	length int
	// lost counts the conditions that are left out. The match ranks as if it had them, and so before the wider ones.
	lost int
	// closed is set if a condition is not converted. The match is then wider than the original.
	closed bool
	// anyPath is set if the path is not valid, and nothing is known about the paths that it means.
	anyPath bool
}

// endsInWord matches the prefixes that a route matches by whole segments.
var endsInWord = lazy.Regexp(`^[\w/.~%-]*[A-Za-z0-9]$`)

func (t *translator) convertMatch(f *field, grpc bool) *match {
	m := &match{checker: t.checker, spec: f, conditions: &pb.RouteMatch{}}
	if grpc {
		m.grpcMethod(f.get("method"))
	} else {
		m.path(f.get("path"))
	}
	if !m.check(cmp.Or(f.get("path"), f.get("method")), m.conditions) {
		m.closePath(cmp.Or(literalStart(m.conditions.GetRegex()), m.conditions.GetPath(), m.conditions.GetPrefix()))
	}
	c := m.conditions
	if method := f.get("method"); !grpc && method != nil && m.check(method, &pb.RouteMatch{Methods: []string{method.value()}}) {
		c.Methods = []string{method.value()}
	}
	c.Headers, c.HeaderPatterns = m.pairs(f.get("headers"), true)
	if !grpc {
		c.Query, c.QueryPatterns = m.pairs(f.get("queryParams"), false)
	}
	if !f.understood("; correct it" + closed) {
		m.closed, m.lost = true, max(m.lost, 1)
	}
	return m
}

var plainStart = lazy.Regexp(`^/[\w/.~-]{0,512}`)

// closePath replaces a path that is not valid with its start, so that the closed route covers few other paths.
func (m *match) closePath(start string) {
	m.conditions, m.isPrefix, m.closed = &pb.RouteMatch{StartsWith: strings.TrimSuffix(plainStart().FindString(start), "/")}, false, true
	if !m.check(nil, m.conditions) {
		m.conditions = &pb.RouteMatch{}
	}
	m.anyPath = m.conditions.GetStartsWith() == ""
}

// literalStart returns a text with which all matches of an expression start. The expression need not be valid.
func literalStart(expression string) string {
	for i, depth := 0, 0; i < len(expression); i++ {
		switch c := expression[i]; {
		case c == '\\':
			i++
		case c == '[' && strings.Contains(expression[i:], "|"): // parentheses in a class do not count
			return ""
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == '|' && depth <= 0:
			return ""
		}
	}
	expression = strings.TrimPrefix(expression, "^") + "$"
	end := strings.IndexAny(expression, `\.+*?()|[{^$`)
	if end > 0 && strings.ContainsAny(expression[end:end+1], "*?{") {
		end-- // the last character is optional
	}
	return expression[:end]
}

// priority gives the precedence of the specification: the path, the method, headers and query parameters.
func (m *match) priority() int32 {
	if m.whole != nil {
		return m.whole.priority()
	}
	c := m.conditions
	headers, query := len(c.GetHeaders())+len(c.GetHeaderPatterns())+m.lost, len(c.GetQuery())+len(c.GetQueryPatterns())
	return int32(((m.rank*2+len(c.GetMethods()))*(maxPairs+1)+min(headers, maxPairs))*(maxPairs+1) + min(query, maxPairs))
}

// check reports whether a route can have some conditions, and closes the match if not.
func (m *match) check(source *field, conditions *pb.RouteMatch) bool {
	err := m.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Match: conditions, Answer: &pb.Answer{Status: 200}})
	if err != nil {
		source.manual("rewrite this condition (%v)"+closed, err)
		m.closed = true
	}
	return err == nil
}

func (m *match) path(f *field) {
	switch value := f.get("value").or("/"); f.get("type").or("PathPrefix") {
	case "Exact":
		m.conditions.Path, m.rank = value, rankExact
	case "RegularExpression":
		m.conditions.Regex, m.rank, m.length = value, rankRegex, len(value)
	case "PathPrefix":
		m.prefix, m.isPrefix = strings.TrimRight(value, "/"), true
		m.rank = min(len(m.prefix), maxPath)
		if m.prefix == "" || endsInWord().MatchString(m.prefix) {
			m.conditions.Prefix = m.prefix
		} else {
			m.conditions.Regex = regexp.QuoteMeta(m.prefix) + "(/.*)?"
		}
	default:
		f.get("type").read = false
	}
}

func (m *match) grpcMethod(f *field) {
	service, method := f.get("service").value(), f.get("method").value()
	switch kind := f.get("type").or("Exact"); {
	case kind == "RegularExpression":
		part := func(pattern string) string {
			return "/(?:" + cmp.Or(strings.TrimSuffix(strings.TrimPrefix(pattern, "^"), "$"), "[^/]+") + ")"
		}
		m.conditions.Regex, m.rank = part(service)+part(method), rankRegex
		m.length = len(m.conditions.GetRegex())
	case kind != "Exact":
		f.get("type").read = false
	case service != "" && method != "":
		m.conditions.Path, m.rank = "/"+strings.TrimPrefix(service, ".")+"/"+method, rankExact
	case service != "":
		m.conditions.Prefix, m.rank = "/"+strings.TrimPrefix(service, ".")+"/", min(len(service)+1, maxPath)
	case method != "":
		m.conditions.Regex, m.rank = "/[^/]+/"+regexp.QuoteMeta(method), 1
	}
}

// pairs converts conditions on headers or query parameters. Only the first one for a name counts.
func (m *match) pairs(list *field, headers bool) (exact, patterns map[string]string) {
	exact, patterns = map[string]string{}, map[string]string{}
	seen := map[string]bool{}
	for _, f := range list.items() {
		name, value, kind := f.get("name").value(), f.get("value").value(), f.get("type").or("Exact")
		if headers {
			name = strings.ToLower(name)
		}
		if seen[name] {
			f.notNeeded("only the first condition for a name counts")
			continue
		}
		seen[name] = true
		pair, present := map[string]string{name: value}, map[string]string{name: ".*"}
		to, alone, wider := exact, &pb.RouteMatch{Query: pair}, &pb.RouteMatch{QueryPatterns: present}
		if headers {
			alone, wider = &pb.RouteMatch{Headers: pair}, &pb.RouteMatch{HeaderPatterns: present}
		}
		if kind == "RegularExpression" {
			to, alone = patterns, &pb.RouteMatch{HeaderPatterns: alone.GetHeaders(), QueryPatterns: alone.GetQuery()}
		} else if kind != "Exact" {
			f.get("type").read = false
		}
		switch {
		case (kind == "Exact" || kind == "RegularExpression") && m.check(f, alone):
			to[name] = value
		case m.check(nil, wider): // only the requests that have the name are closed
			patterns[name] = ".*"
		default:
			m.lost++
		}
	}
	return exact, patterns
}

// pathChange is a change to the path, in the terms of a rewrite or a redirect.
type pathChange struct{ path, prefix, regex, substitution string }

// changePath converts a path modifier. It fails if a prefix is to be replaced and the match has none.
func (m *match) changePath(f *field) (pathChange, bool) {
	if f.get("type").value() != "ReplacePrefixMatch" {
		return pathChange{path: f.get("replaceFullPath").value()}, true
	}
	with, old := strings.TrimRight(f.get("replacePrefixMatch").value(), "/"), "^"+regexp.QuoteMeta(m.prefix)
	switch {
	case !m.isPrefix:
		f.manual("ReplacePrefixMatch requires a match of the type PathPrefix; correct the rule" + closed)
		return pathChange{}, false
	case m.conditions.GetRegex() == "" && (with == "" || endsInWord().MatchString(with)):
		return pathChange{prefix: cmp.Or(with, "/")}, true
	case with == "":
		return pathChange{regex: old + "/?(.*)$", substitution: `/\1`}, true
	default:
		return pathChange{regex: old + "(.*)$", substitution: with + `\1`}, true
	}
}
