package ir

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/routing"
	"supercluster/xds/urlpath"
	"supercluster/xds/wording"
)

// inForms returns a copy of route for each form of the path of r.
func inForms(r *pb.Route, route Route) []Route {
	m := r.GetMatch()
	route.Name, route.Whole, route.When = r.GetName(), r.GetWholeSegments(), when(m)
	path := urlpath.PrefixOf(r)
	switch {
	case m.GetRegex() != "":
		route.Compare, route.Prefix = CompareRegex, m.GetRegex()
		return []Route{route}
	case m.GetPath() != "":
		route.Compare, path = CompareExact, m.GetPath()
	}
	all := make([]Route, 0, 1)
	for _, form := range routing.EscapedForms(path) {
		route.Prefix = form
		all = append(all, route)
	}
	return all
}

// when returns everything but the path that a match asks for, in one form for all that ask for the same.
func when(m *pb.RouteMatch) string {
	var b strings.Builder
	if len(m.GetMethods()) > 0 {
		fmt.Fprintf(&b, "method %q", m.GetMethods())
	}
	for _, part := range []struct {
		name   string
		values map[string]string
	}{{" header", m.GetHeaders()}, {" header~", m.GetHeaderPatterns()}, {" query", m.GetQuery()}, {" query~", m.GetQueryPatterns()}} {
		for _, name := range slices.Sorted(maps.Keys(part.values)) {
			fmt.Fprintf(&b, "%s %q=%q", part.name, name, part.values[name])
		}
	}
	for _, text := range wording.Restrictions(m) {
		fmt.Fprintf(&b, " %q", text)
	}
	return strings.TrimSpace(b.String())
}

// ordered sorts the routes of a host in matching order and removes those that never match. Of two with the same path
// and conditions the first by name wins, so that the result does not depend on the order of writes.
func ordered(routes []Route) []Route {
	slices.SortStableFunc(routes, byRank)
	kept := routes[:0]
	last := map[string]Route{} // the last kept one of the current path, by its conditions; what it does not cover none before it does
	for _, r := range routes {
		if n := len(kept); n > 0 && byPath(kept[n-1], r) != 0 {
			clear(last)
		}
		alike, same := last[r.When]
		every, all := last[""]
		if same && alike.covers(r) || all && every.covers(r) {
			continue
		}
		last[r.When] = r
		if kept = append(kept, r); r.everything() {
			break
		}
	}
	return kept
}

// byRank compares routes of a host as the Gateway API does, after their priority and order: an exact path first, then regular expressions, then
// prefixes, each the longer first; then those that ask for a method, more headers, more parameters.
func byRank(a, b Route) int {
	if c := byPath(a, b); c != 0 {
		return c
	}
	x, y := a.Rule.GetMatch(), b.Rule.GetMatch()
	return cmp.Or(
		min(len(y.GetMethods()), 1)-min(len(x.GetMethods()), 1),
		len(y.GetHeaders())+len(y.GetHeaderPatterns())-len(x.GetHeaders())-len(x.GetHeaderPatterns()),
		len(y.GetQuery())+len(y.GetQueryPatterns())-len(x.GetQuery())-len(x.GetQueryPatterns()),
		b.narrowness()-a.narrowness(),
	)
}

var rank = [...]int{CompareExact: 0, CompareRegex: 1, ComparePrefix: 2}

// byPath compares routes by their priorities, orders and paths alone.
func byPath(a, b Route) int {
	return cmp.Or(byPriority(a, b), rank[a.Compare]-rank[b.Compare], len(b.Prefix)-len(a.Prefix), strings.Compare(a.Prefix, b.Prefix))
}

// byPriority compares routes by what outranks their conditions: the higher priority comes first, then `order`.
func byPriority(a, b Route) int {
	x, y := a.Rule.GetOrder(), b.Rule.GetOrder()
	if x == "" || y == "" { // a route without an order comes last
		x, y = y, x
	}
	return cmp.Or(cmp.Compare(b.priority(), a.priority()), strings.Compare(x, y))
}

// covers reports whether a route matches every request that o matches, as far as that is easily told: of two regular
// expressions only if they are equal.
func (r Route) covers(o Route) bool {
	if r.When != "" && r.When != o.When || !r.servesAllOf(o) {
		return false
	}
	if r.Compare != ComparePrefix {
		return r.Compare == o.Compare && r.Prefix == o.Prefix
	}
	if o.Compare == CompareRegex {
		return r.Prefix == "/"
	}
	rest, begins := strings.CutPrefix(o.Prefix, r.Prefix)
	switch {
	case !begins:
		return false
	case !r.segments():
		return true
	default:
		return rest == "" && (o.Compare == CompareExact || o.segments()) || strings.HasPrefix(rest, "/")
	}
}

// everything reports whether the route matches every request.
func (r Route) everything() bool { return r.everyRequest() && r.serves("") }

// everyRequest reports whether the route matches every request on its listeners.
func (r Route) everyRequest() bool {
	return r.Compare == ComparePrefix && r.Prefix == "/" && r.When == ""
}

// segments reports whether the route matches whole segments although its prefix does not end with a slash.
func (r Route) segments() bool { return r.Whole && !strings.HasSuffix(r.Prefix, "/") }
