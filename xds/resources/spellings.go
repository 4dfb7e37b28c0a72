package resources

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// pathGuard returns the routes that reject paths which could avoid the policy of a route. They
// come before all other routes of a host.
func pathGuard(host ir.Host) (all []*routev3.Route) {
	for _, s := range host.Spellings() {
		m, body := &routev3.RouteMatch{}, "the path has a double slash, a semicolon or an escaped slash\n"
		if len(s.Of) > 0 {
			m, body = match(s.Of[0]), "the path has a double slash, a semicolon or an unusual escape\n"
		}
		m.PathSpecifier = &routev3.RouteMatch_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: s.Pattern}}
		if s.Word != "" { // Envoy compares headers before the path
			contains := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: s.Word}}
			m.Headers = slices.Insert(m.Headers, 0, envoyconf.Header(":path", contains))
		}
		for _, r := range s.Of {
			m.Headers = append(m.Headers, otherPaths(r)...)
		}
		onListeners(m, s.Listeners)
		all = append(all, &routev3.Route{Match: m, Action: answering(400, body)})
	}
	return all
}

// otherPaths holds for the paths that a route with a prefix or an exact path does not match.
func otherPaths(r ir.Route) (all []*routev3.HeaderMatcher) {
	begins := func(text string) *matcherv3.StringMatcher {
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: text}}
	}
	matched := []*matcherv3.StringMatcher{envoyconf.Exactly(r.Prefix), begins(r.Prefix + "?")} // the header has the query
	switch {
	case separated(r):
		matched = append(matched, begins(r.Prefix+"/"))
	case r.Compare == ir.ComparePrefix:
		matched = []*matcherv3.StringMatcher{begins(r.Prefix)}
	}
	for _, m := range matched {
		not := envoyconf.Header(":path", m)
		not.InvertMatch = true
		all = append(all, not)
	}
	return all
}
