package resources

import (
	"regexp"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const methodName = ":method"

// safeMethods are those whose requests may be retried after they were sent.
var safeMethods = []string{"GET", "HEAD", "OPTIONS"}

// match returns the conditions of a route.
func match(r ir.Route) *routev3.RouteMatch {
	m := matchPath(r)
	when := r.Rule.GetMatch()
	if methods := when.GetMethods(); len(methods) > 0 {
		m.Headers = append(m.Headers, envoyconf.Header(methodName, oneOf(methods)))
	}
	envoyconf.EachSorted(when.GetHeaders(), func(name, value string) {
		m.Headers = append(m.Headers, envoyconf.Header(name, envoyconf.Exactly(value)))
	})
	envoyconf.EachSorted(when.GetHeaderPatterns(), func(name, value string) {
		m.Headers = append(m.Headers, envoyconf.Header(name, envoyconf.Pattern(value)))
	})
	envoyconf.EachSorted(when.GetQuery(), func(name, value string) {
		m.QueryParameters = append(m.QueryParameters, parameter(name, envoyconf.Exactly(value)))
	})
	envoyconf.EachSorted(when.GetQueryPatterns(), func(name, value string) {
		m.QueryParameters = append(m.QueryParameters, parameter(name, envoyconf.Pattern(value)))
	})
	return m
}

func matchPath(r ir.Route) *routev3.RouteMatch {
	switch {
	case r.Compare == ir.CompareExact:
		return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: r.Prefix}}
	case r.Compare == ir.CompareRegex:
		return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: r.Prefix}}}
	case separated(r):
		return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_PathSeparatedPrefix{PathSeparatedPrefix: r.Prefix}}
	default:
		return prefix(r.Prefix)
	}
}

// separated reports whether a route matches whole segments although its prefix does not end with a slash.
func separated(r ir.Route) bool {
	return r.Compare == ir.ComparePrefix && r.Whole && !strings.HasSuffix(r.Prefix, "/")
}

func parameter(name string, value *matcherv3.StringMatcher) *routev3.QueryParameterMatcher {
	return &routev3.QueryParameterMatcher{
		Name: name, QueryParameterMatchSpecifier: &routev3.QueryParameterMatcher_StringMatch{StringMatch: value},
	}
}

// prefix returns a match for every path that begins with p.
func prefix(p string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: p}}
}

// oneOf matches any of some values.
func oneOf(values []string) *matcherv3.StringMatcher {
	if len(values) == 1 {
		return envoyconf.Exactly(values[0])
	}
	quoted := make([]string, len(values))
	for n, v := range values {
		quoted[n] = regexp.QuoteMeta(v)
	}
	return envoyconf.Pattern(strings.Join(quoted, "|"))
}

// unsafe returns a copy of a match without safeMethods. An expression would say it in one matcher, and take Envoy 26 µs for each route
// whenever any changes.
func unsafe(m *routev3.RouteMatch) *routev3.RouteMatch {
	match := proto.CloneOf(m)
	for _, method := range safeMethods {
		not := envoyconf.Header(methodName, envoyconf.Exactly(method))
		not.InvertMatch = true
		match.Headers = append(match.Headers, not)
	}
	return match
}
