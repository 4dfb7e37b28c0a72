package haproxy

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/registry/policy"
	"supercluster/registry/valid"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	maxNetworks = 256 // in a list of clients
	maxHosts    = 32  // of a route
	maxAnswer   = 4 << 10
)

// route is a set of requests and what happens to them.
type route struct {
	match match
	// action has the destination of the route, and parts the settings of its policies.
	action  *pb.Route
	parts   [partCount]part
	service *service
	label   string
	from    []*line
	// limits are the rules whose rates apply to the route.
	limits []*line
	// closed marks a route that stands in for a rule that cannot be converted.
	closed bool
	// names are the names of its documents.
	names []string
}

func closedRoute(m match, from []*line) *route {
	return &route{match: m, action: &pb.Route{Answer: &pb.Answer{Status: 403}}, label: "closed", from: from, closed: true}
}

// emit adds the route for a state to which no more rules apply.
func (w *walk) emit(s *state) {
	r := &route{match: s.match, action: &pb.Route{}, service: s.service, label: s.label}
	w.spend(50)
	switch {
	case !w.http:
	case s.service != nil && s.service == w.admin:
		r.action.Service, r.action.Rewrite = s.service.name, s.routeRewrite()
	case s.service != nil:
		r.action.Service, r.action.Rewrite = s.service.name, s.routeRewrite()
		w.addForwardParts(r, s)
	case s.redirect != nil:
		r.action.Redirect = s.redirect
	case len(s.answer.body) > maxAnswer:
		r.action.Answer = &pb.Answer{Status: 503}
		r.set(pagesPart, &pb.Transform{ErrorPages: []*pb.ErrorPage{s.answer.replacing(503)}}, s.from)
	default:
		r.action.Answer = &pb.Answer{Status: s.answer.status, Body: s.answer.body, ContentType: s.answer.contentType}
	}
	r.from = s.from
	if change, from := headerChanges(s.withCookieAttributes()); change != nil {
		r.set(responsePart, &pb.Transform{Response: change}, from)
	}
	w.addGuards(r, s.guards)
	w.add(r)
}

// add appends a route. It absorbs the preceding routes that make no difference.
func (w *walk) add(r *route) {
	for n := len(w.routes); n > 0 && w.routes[n-1].sameAs(r) && w.within(w.routes[n-1].match, r.match); n-- {
		r.from, w.routes = slices.Concat(w.routes[n-1].from, r.from), w.routes[:n-1]
	}
	if w.routes = append(w.routes, r); len(w.routes)+w.written > maxRoutes {
		w.tooManyRoutes()
	}
}

func (r *route) sameAs(other *route) bool {
	return r.closed == other.closed && r.service == other.service && proto.Equal(r.action, other.action) &&
		slices.EqualFunc(r.parts[:], other.parts[:], func(a, b part) bool { return proto.Equal(a.message, b.message) })
}

// addRoutes writes the routes of an HTTP frontend.
func (c *converter) addRoutes(w *walk) {
	// The host ranks before the priority, so a route for all hosts also lists those of later routes.
	var later []string
	seen := map[string]bool{}
	documents := make([][]*pb.Route, len(w.routes))
	for i, r := range slices.Backward(w.routes) {
		if documents[i] = w.documentsOf(r, later); c.exhausted() {
			return
		}
		for _, host := range namedHosts(r.match) {
			if !seen[host] {
				seen[host], later = true, append(later, host)
			}
		}
	}
	for i, r := range w.routes {
		for _, out := range documents[i] {
			out.Name, out.Priority = c.result.Name("route", strings.Join(distinct([]string{w.frontend.name, r.label}), "-")), int32(10*(len(w.routes)-1-i))
			if d := c.result.Add(out, directivesOf(r.from...)...); r.closed {
				d.Comment = "This route stands in for a rule that was not converted. Delete it once the manual step is done."
			}
			r.names = append(r.names, out.GetName())
		}
	}
	c.routes = append(c.routes, w.routes...)
}

// documentsOf returns the documents of a route. If the gateway rejects them, it closes the route.
func (w *walk) documentsOf(r *route, later []string) []*pb.Route {
	for {
		all := w.expand(r, later)
		err := r.check()
		for _, out := range all {
			if w.spend(100); err == nil {
				err = conversion.Check(out)
			}
		}
		if w.written += len(all); w.written > maxRoutes {
			w.tooManyRoutes()
		}
		if err == nil || w.exhausted() {
			return all
		}
		w.written -= len(all)
		culprit := cmp.Or(append(r.from, nil)[max(0, len(r.from)-1)], w.listeners[0].line)
		culprit.Manual("The gateway rejects the result: %s. Until you write the route by hand, its requests receive 403.", fault.TextOf(err))
		switch m := r.match; {
		case !r.closed:
			*r = *closedRoute(m, r.from)
		case len(m.fields) > 0:
			r.match.fields = m.fields[1:]
		case m.clients != nil:
			r.match.clients = nil
		default:
			return nil
		}
	}
}

// namedHosts returns the hosts of a match if a route can list them.
func namedHosts(m match) []string {
	if is := m.field(hostKey).is; is != nil && is.finite() && !slices.ContainsFunc(is.exact, func(host string) bool { return !valid.IsHostName(host) }) {
		return is.exact
	}
	return nil
}

// expand returns routes that together have the requests of a match, within the limits of a route.
func (w *walk) expand(r *route, later []string) []*pb.Route {
	first := proto.CloneOf(r.action)
	first.Name, first.Match = "check", &pb.RouteMatch{Except: &pb.RouteExceptions{}}
	for _, l := range w.listeners {
		if l.bit&r.match.listeners != 0 {
			first.Listeners = append(first.Listeners, l.GetName())
		}
	}
	all := []*pb.Route{first}
	vary := func(n int, set func(out *pb.Route, i int)) {
		if n*len(all) > maxRoutes {
			w.tooManyRoutes()
			return
		}
		var more []*pb.Route
		for _, out := range all {
			for i := range n {
				more = append(more, proto.CloneOf(out))
				set(more[len(more)-1], i)
			}
		}
		all = more
	}
	hosts, m := namedHosts(r.match), r.match
	if f := m.field(hostKey); hosts != nil {
		m = m.with(field{key: hostKey})
	} else {
		w.spend(len(later))
		hosts = append([]string{"*"}, slices.DeleteFunc(slices.Clone(later), func(host string) bool {
			return f.is != nil && !f.is.has(host) || slices.ContainsFunc(f.not, func(t *text) bool { return t.has(host) })
		})...)
	}
	for _, f := range m.fields {
		exclude(first.GetMatch().GetExcept(), f)
	}
	if m.clients != nil {
		in, out := networks(m.clients), networks(complement(m.clients))
		if chunks := slices.Collect(slices.Chunk(in, maxNetworks)); len(in) <= len(out) || len(out) > maxNetworks {
			vary(len(chunks), func(out *pb.Route, i int) { out.Match.Clients = chunks[i] })
		} else {
			first.Match.Except.Clients = out
		}
	}
	for _, f := range m.fields {
		if f.is != nil {
			setters := require(f)
			vary(len(setters), func(out *pb.Route, i int) { setters[i](out.GetMatch()) })
		}
	}
	chunks := slices.Collect(slices.Chunk(hosts, maxHosts))
	vary(len(chunks), func(out *pb.Route, i int) {
		if out.Hosts = chunks[i]; proto.Size(out.GetMatch().GetExcept()) == 0 {
			out.Match.Except = nil
		}
		if proto.Size(out.GetMatch()) == 0 {
			out.Match = nil
		}
	})
	return all
}

// require returns one setting for each route that a positive condition needs.
func require(f field) (all []func(m *pb.RouteMatch)) {
	literals := slices.Concat(f.is.exact, f.is.prefixes)
	switch {
	case f.key == methodKey:
		return append(all, func(m *pb.RouteMatch) { m.Methods = f.is.exact })
	case f.key == pathKey && f.is.size() == 1 && len(literals) == 1 && policy.CheckPrefix("", literals[0]) == nil:
		return append(all, func(m *pb.RouteMatch) { m.Path, m.StartsWith = wordAt(f.is.exact, 0), wordAt(f.is.prefixes, 0) })
	}
	for _, pattern := range f.is.expressions() {
		all = append(all, func(m *pb.RouteMatch) {
			switch kind, name, _ := strings.Cut(f.key, " "); kind {
			case pathKey:
				m.Regex = pattern
			case hostKey:
				m.HostPattern = pattern
			case "header":
				m.HeaderPatterns = withEntry(m.GetHeaderPatterns(), name, cmp.Or(pattern, "^$"))
			default:
				m.QueryPatterns = withEntry(m.GetQueryPatterns(), name, cmp.Or(pattern, "^$"))
			}
		})
	}
	return all
}

func exclude(out *pb.RouteExceptions, f field) {
	all := &text{}
	for _, t := range f.not {
		all.add(t)
	}
	kind, name, _ := strings.Cut(f.key, " ")
	patterns := all.expressions()
	switch {
	case all.size() == 0:
	case kind == pathKey:
		out.Paths = patterns
	case kind == hostKey:
		out.HostPatterns = patterns
	case kind == methodKey:
		out.Methods = distinct(all.exact)
	case kind == "header":
		out.HeaderPatterns = withEntry(out.GetHeaderPatterns(), name, cmp.Or(strings.Join(patterns, "|"), "^$"))
	default:
		out.HeaderPatterns = withEntry(out.GetHeaderPatterns(), ":path", parameterValue(regexp.QuoteMeta(name)).before+".*")
	}
}
