package ir

import (
	"fmt"
	"regexp"
	"slices"

	"supercluster/registry/policy/pattern"
	"supercluster/registry/valid"
)

// guessWarnings describes Envoy's response if it guesses the wrong route on a listener with keep_slashes. It has to
// select a route before it merges slashes, as xds/httpfilters/slashes.go explains. routes are in matching order.
// rejected means that the host rejects the merged path before it tries them.
func guessWarnings(routes []Route, q Request, rejected bool) []string {
	if !q.KeepSlashes {
		return nil
	}
	merged := q.routed()
	q.NormalizeSlashes = false
	sent := q.routed()
	if sent.path == merged.path {
		return nil
	}
	first := func(matches func(Route) bool) Route {
		if at := slices.IndexFunc(routes, matches); at >= 0 {
			return routes[at]
		}
		return Route{}
	}
	guessed := first(func(r Route) bool { return r.withAnySlashes().matches(sent) })
	selected := first(func(r Route) bool { return !rejected && r.matches(merged) })
	// If the path selects the backend of a split, Envoy never trusts its guess.
	hashesPath := len(guessed.Rule.GetBackends()) > 1 && guessed.Policies.Resilience.GetBalance().GetHash().GetHeader() == ":path"
	if guessed.Name == selected.Name && !hashesPath {
		return nil
	}
	response := "307 to " + merged.target
	if merged.forwarded == merged.target { // the escaped slashes hid a dot segment
		response = "403"
	}
	const text = "Envoy returns %s instead: with keep_slashes, it cannot select the route for this spelling of the path"
	return []string{fmt.Sprintf(text, response)}
}

// withAnySlashes returns the route with the path of its guess.
func (r Route) withAnySlashes() Route {
	paths := regexp.QuoteMeta(r.Prefix)
	switch {
	case r.Compare == CompareRegex:
		paths = r.Prefix
	case r.Compare == CompareExact:
	case r.Prefix == "/":
		return r
	case r.segments():
		paths += "(?:/.*)?"
	default:
		paths += ".*"
	}
	if paths = pattern.AnySlashes(paths); valid.Regexp("", paths) == nil {
		r.Compare, r.Prefix = CompareRegex, paths
	}
	return r
}
