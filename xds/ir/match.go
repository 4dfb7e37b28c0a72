package ir

import (
	"maps"
	"regexp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/pattern"
	"supercluster/xds/routing"
)

// matches reports whether a route matches a request. It compiles the other conditions only if the path matches.
func (r Route) matches(q *routedRequest) bool {
	return r.matchesPath(q.path) && q.meets(r.conditions())
}

func (r *routedRequest) meets(conditions []routing.Condition) bool {
	m := routing.Match{Conditions: conditions}
	return m.Matches(r.method, r.path, r)
}

func (r Route) matchesPath(path string) bool {
	m := r.pathMatch()
	return m.Matches("", path, nil)
}

// pathMatcher returns matchesPath for many paths: it compiles an expression only once.
func (r Route) pathMatcher() func(path string) bool {
	m := r.pathMatch()
	return func(path string) bool { return m.Matches("", path, nil) }
}

func (r Route) pathMatch() routing.Match {
	if r.Compare == CompareRegex {
		return routing.Match{Pattern: wholePattern(r.Prefix)}
	}
	return routing.Match{Start: r.Prefix, Exact: r.Compare == CompareExact, Segments: r.segments()}
}

// conditions returns what a route requires besides its path, with the expressions that proxies receive.
func (r Route) conditions() []routing.Condition {
	m, except := r.Rule.GetMatch(), r.Rule.GetMatch().GetExcept()
	all := valueConditions(m)
	unless := func(name string, accepts func(string) bool) {
		all = append(all, routing.Header(name, accepts, routing.HeaderOptions{Invert: true, IfMissing: true}))
	}
	if listeners := r.Rule.GetListeners(); len(listeners) > 0 {
		all = append(all, routing.Listener(func(name string) bool { return name == "" || slices.Contains(listeners, name) }))
	}
	if regex := m.GetHostPattern(); regex != "" {
		all = append(all, hasHeader(":authority", wholly(pattern.Host(regex))))
	}
	if len(m.GetClients()) > 0 {
		all = append(all, routing.Client(parseNetworks(m.GetClients()), false))
	}
	if except == nil {
		return all
	}
	for _, regex := range except.GetPaths() {
		unless(":path", wholly(pattern.Path(regex)))
	}
	for _, regex := range except.GetHostPatterns() {
		unless(":authority", wholly(pattern.Host(regex)))
	}
	for _, name := range slices.Sorted(maps.Keys(except.GetHeaderPatterns())) {
		unless(name, wholly(except.GetHeaderPatterns()[name]))
	}
	unless(":method", anyOf(except.GetMethods()...))
	return append(all, routing.Client(parseNetworks(except.GetClients()), true))
}

// valueConditions returns the conditions on the method, the headers and the query.
func valueConditions(m *pb.RouteMatch) (all []routing.Condition) {
	if len(m.GetMethods()) > 0 {
		all = append(all, hasHeader(":method", anyOf(m.GetMethods()...)))
	}
	add := func(condition func(string, func(string) bool) routing.Condition, exact, patterns map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(exact)) {
			all = append(all, condition(name, anyOf(exact[name])))
		}
		for _, name := range slices.Sorted(maps.Keys(patterns)) {
			all = append(all, condition(name, wholly(patterns[name])))
		}
	}
	add(hasHeader, m.GetHeaders(), m.GetHeaderPatterns())
	add(routing.Query, m.GetQuery(), m.GetQueryPatterns())
	return all
}

func hasHeader(name string, accepts func(string) bool) routing.Condition {
	return routing.Header(name, accepts, routing.HeaderOptions{})
}

func parseNetworks(texts []string) (all routing.Networks) {
	for _, text := range texts {
		if network, ok := pattern.Network(text); ok {
			all = append(all, network)
		}
	}
	return all
}

func anyOf(values ...string) func(string) bool {
	return func(s string) bool { return slices.Contains(values, s) }
}

func wholly(regex string) func(string) bool { return wholePattern(regex).MatchString }

var matchesNothing = regexp.MustCompile(`[^\s\S]`)

// wholePattern compiles an expression that must match an entire text. An invalid one matches nothing.
func wholePattern(regex string) *regexp.Regexp {
	re, err := routing.Compile(routing.Whole(regex))
	if err != nil {
		return matchesNothing
	}
	return re
}
