// Package callmatch decides which conditions of a route a gRPC client can evaluate without a proxy. The translation
// for these clients and the warnings about it both use the result, so they agree.
//
// A call is a POST request without a query. A client can test its path once, and the metadata that the application
// sets (gRFC A28). It cannot negate a path.
//
// All functions are safe for concurrent use.
package callmatch

import (
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/pattern"
	"supercluster/xds/routing"
	"supercluster/xds/urlpath"
	"supercluster/xds/wording"
)

const (
	pathHeader      = ":path"
	authorityHeader = ":authority"
	// typeHeader is constant for a client (gRFC A28), but missing when grpc-go selects the route.
	typeHeader = "content-type"
	// schemeHeader is http for the calls of an application to its sidecar, which adds it.
	schemeHeader = "x-forwarded-proto"
	// maxExceptedHeaders bounds the entries of a route, which double with each excepted header.
	maxExceptedHeaders = 4
)

// Conditions are what a client tests, apart from the path of the route.
type Conditions struct {
	// Path is an expression that replaces the route's prefix `/`, or empty.
	Path string
	// Headers, Patterns and ExceptPatterns are the conditions on metadata, by name.
	Headers, Patterns, ExceptPatterns map[string]string
	// ExceptPaths are expressions for the excepted paths, which are also in Unsupported.
	ExceptPaths []string
	// AnyValue is set if a call must not avoid the route by repeating a key with another value.
	AnyValue bool
	// Unsupported names the fields of the match that a client cannot evaluate.
	Unsupported []string
}

// Of returns the conditions of a route, which may be nil.
func Of(r *pb.Route) (c Conditions) {
	m := r.GetMatch()
	visible := func(field string, all map[string]string) map[string]string {
		kept := map[string]string{}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			switch {
			case name == authorityHeader: // see MatchesTarget
			case name == typeHeader || name == schemeHeader: // see Possible
			case name == pathHeader && field == "header_patterns" && matchesEveryPath(r):
				c.Path = all[name]
			case isHidden(name), field == "except.header_patterns" && len(kept) == maxExceptedHeaders:
				c.Unsupported = append(c.Unsupported, field+"."+name)
			default:
				kept[name] = all[name]
			}
		}
		return kept
	}
	c.AnyValue = Refuses(r)
	c.Headers = visible("headers", m.GetHeaders())
	c.Patterns = visible("header_patterns", m.GetHeaderPatterns())
	c.ExceptPatterns = visible("except.header_patterns", m.GetExcept().GetHeaderPatterns())
	if c.ExceptPaths = m.GetExcept().GetPaths(); len(c.ExceptPaths) > 0 {
		c.Unsupported = append(c.Unsupported, "except.paths")
	}
	if regex, ok := m.GetExcept().GetHeaderPatterns()[pathHeader]; ok {
		c.ExceptPaths = append(slices.Clip(c.ExceptPaths), regex)
	}
	return c
}

func matchesEveryPath(r *pb.Route) bool {
	return r.GetMatch().GetPath() == "" && r.GetMatch().GetRegex() == "" && urlpath.PrefixOf(r) == "/"
}

// isHidden reports whether a header is missing when a client selects the route. The libraries ignore binary
// metadata, and add their own headers later.
func isHidden(name string) bool {
	return name == pathHeader || name == "user-agent" || name == "te" || strings.HasPrefix(name, "grpc-") || strings.HasSuffix(name, "-bin")
}

// Possible reports whether a route could match a call in a sidecar.
func Possible(r *pb.Route) bool {
	m := r.GetMatch()
	allowsPost := len(m.GetMethods()) == 0 || slices.Contains(m.GetMethods(), "POST")
	if regex, ok := m.GetHeaderPatterns()[pathHeader]; ok {
		if re, err := syntax.Parse(regex, syntax.Perl); err == nil && needsQuery(re) {
			return false
		}
	}
	return allowsPost && !slices.Contains(m.GetExcept().GetMethods(), "POST") && accepts(m, typeHeader, "application/grpc") &&
		accepts(m, schemeHeader, "http") &&
		len(m.GetQuery())+len(m.GetQueryPatterns()) == 0 && !wording.OnlyAtEdges(r)
}

// needsQuery reports whether an expression is known to match only texts with a question mark.
func needsQuery(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return slices.Contains(re.Rune, '?')
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, needsQuery)
	case syntax.OpAlternate:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !needsQuery(sub) })
	default:
		return false
	}
}

// Used reports whether clients receive a route. One that refuses requests is used even without its unsupported
// conditions if those can be true for a call, so that it refuses more calls rather than fewer.
func Used(r *pb.Route) bool {
	if !Possible(r) {
		return false
	}
	m := r.GetMatch()
	return len(Of(r).Unsupported) == 0 || Refuses(r) && mayAccept(m, "user-agent", userAgents...) && mayAccept(m, "te", "trailers")
}

// userAgents are the defaults of the libraries for Go, Python, Node and Java.
var userAgents = []string{
	"grpc-go/1.85.0", "grpc-python/1.85.0 grpc-c/56.0.0 (linux; chttp2)", "grpc-node-js/1.14.0", "grpc-java-netty/1.76.0",
}

// mayAccept reports whether the conditions on a header accept one of the values that the libraries send. A condition that
// names gRPC may be meant for another version or library, so it counts as true.
func mayAccept(m *pb.RouteMatch, name string, values ...string) bool {
	return strings.Contains(strings.ToLower(m.GetHeaders()[name]+" "+m.GetHeaderPatterns()[name]), "grpc") ||
		slices.ContainsFunc(values, func(value string) bool { return accepts(m, name, value) })
}

// AcceptsGenerated reports whether an expression accepts the value that a sidecar would give to a missing header.
func AcceptsGenerated(name, regex string) bool {
	return name == "x-request-id" && Matches(regex, "3f2b8c1e-7a4d-4e6f-9b05-d1c2a7e84f60")
}

// accepts evaluates the conditions on a header.
func accepts(m *pb.RouteMatch, name, value string) bool {
	exact, hasExact := m.GetHeaders()[name]
	regex, hasRegex := m.GetHeaderPatterns()[name]
	excepted, hasExcepted := m.GetExcept().GetHeaderPatterns()[name]
	return (!hasExact || value == exact) && (!hasRegex || Matches(regex, value)) && (!hasExcepted || !Matches(excepted, value))
}

// Refuses reports whether a route responds to all of its requests with an error.
func Refuses(r *pb.Route) bool {
	forwards := func(b *pb.Backend) bool { return b.GetStatus() == 0 && (b.Weight == nil || b.GetWeight() > 0) }
	return r.GetAnswer().GetStatus() >= 400 || len(r.GetBackends()) > 0 && !slices.ContainsFunc(r.GetBackends(), forwards)
}

// MatchesTarget evaluates the conditions on the host. They are constant for a channel, whose target is its authority.
func MatchesTarget(r *pb.Route, target string) bool {
	m := r.GetMatch()
	matchesHost := func(regex string) bool { return Matches(pattern.Host(regex), target) }
	if regex := m.GetHostPattern(); regex != "" && !matchesHost(regex) {
		return false
	}
	return accepts(m, authorityHeader, target) && !slices.ContainsFunc(m.GetExcept().GetHostPatterns(), matchesHost)
}

// Matches reports whether an expression matches an entire text. An invalid one matches nothing.
func Matches(regex, text string) bool {
	re, err := routing.Compile(routing.Whole(regex))
	return err == nil && re.MatchString(text)
}

var groupName = regexp.MustCompile(`\(\?P<\w+>`)

// Portable returns an expression that all libraries read alike, for paths and metadata, which are ASCII. Their versions
// of RE2 differ in Unicode classes and named groups, and Node adds anchors without a group.
func Portable(regex string) string {
	compact, _ := pattern.Compact(regex)
	return "(?:" + groupName.ReplaceAllLiteralString(compact, "(?:") + ")"
}
