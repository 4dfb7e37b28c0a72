package wording

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/xds/urlpath"
)

// SmallExpression is the size up to which every Envoy takes a regular expression. Without a setting it takes 100
// instructions, and ours are counted to within 10.
const SmallExpression = 90

// ExpressionSize returns the size of the largest regular expression of a route.
func ExpressionSize(r *pb.Route) int {
	m := r.GetMatch()
	size := max(valid.RegexpSize(m.GetRegex()), valid.RegexpSize(r.GetRewrite().GetRegex()))
	for _, v := range slices.Concat([]string{m.GetHostPattern(), r.GetRedirect().GetRegex()}, m.GetExcept().GetPaths(), m.GetExcept().GetHostPatterns()) {
		size = max(size, valid.RegexpSize(v))
	}
	for _, values := range []map[string]string{m.GetHeaderPatterns(), m.GetQueryPatterns(), m.GetExcept().GetHeaderPatterns()} {
		for v := range maps.Values(values) {
			size = max(size, valid.RegexpSize(v))
		}
	}
	return size
}

// PathOf returns what a route compares paths with.
func PathOf(r *pb.Route) string {
	switch m := r.GetMatch(); {
	case m.GetPath() != "":
		return m.GetPath()
	case m.GetRegex() != "":
		return "~" + m.GetRegex()
	default:
		return urlpath.PrefixOf(r)
	}
}

// Matches describes for users which requests of its hosts a route matches.
func Matches(r *pb.Route) string {
	return strings.Join(slices.Concat([]string{MatchedPaths(r)}, conditions(r.GetMatch()), scope(r)), ", ")
}

// Matched is a short form of Matches for tables.
func Matched(r *pb.Route) string {
	path := PathOf(r)
	if r.GetMatch().GetStartsWith() != "" {
		path += "*"
	}
	return strings.Join(slices.Concat([]string{path}, conditions(r.GetMatch()), scope(r)), ", ")
}

// conditions describes everything but the path that a match asks for.
func conditions(m *pb.RouteMatch) []string {
	var all []string
	if len(m.GetMethods()) > 0 {
		all = append(all, "method "+strings.Join(m.GetMethods(), "|"))
	}
	for _, part := range []struct {
		name, sign string
		values     map[string]string
	}{{"header", "=", m.GetHeaders()}, {"header", "~", m.GetHeaderPatterns()}, {"query", "=", m.GetQuery()}, {"query", "~", m.GetQueryPatterns()}} {
		for _, name := range slices.Sorted(maps.Keys(part.values)) {
			all = append(all, part.name+" "+name+part.sign+part.values[name])
		}
	}
	return append(all, Restrictions(m)...)
}

// MatchedPaths describes the paths that a route matches.
func MatchedPaths(r *pb.Route) string {
	prefix := urlpath.PrefixOf(r)
	switch m := r.GetMatch(); {
	case m.GetPath() != "":
		return "the path " + m.GetPath()
	case m.GetRegex() != "":
		return "paths that match " + m.GetRegex()
	case prefix == "/":
		return "every path"
	case r.GetWholeSegments() && !strings.HasSuffix(prefix, "/"):
		return prefix + " and the paths below it"
	case strings.HasSuffix(prefix, "/") || policy.EndsOpen(prefix) || m.GetStartsWith() != "":
		return "paths that start with " + prefix
	default:
		return "paths that start with " + prefix + ", including within a segment, because an earlier version wrote the route"
	}
}

// GoesTo describes for users where the requests of a route go.
func GoesTo(r *pb.Route) string {
	place := func(service, namespace, port string) string {
		if namespace != "" {
			service += "." + namespace
		}
		if port != "" {
			service += " port " + port
		}
		return service
	}
	switch {
	case r.GetRedirect() != nil:
		to := r.GetRedirect()
		text := "redirect"
		for _, part := range []struct{ name, value string }{
			{"scheme", to.GetScheme()},
			{"host", to.GetHost()},
			{"path", to.GetPath()},
			{"prefix", to.GetPrefix()},
			{"regex", to.GetRegex()},
			{"to", to.GetSubstitution() + to.GetUrl()},
		} {
			if part.value != "" {
				text += " " + part.name + " " + part.value
			}
		}
		if to.GetPort() != 0 {
			text += fmt.Sprintf(" port %d", to.GetPort())
		}
		if to.GetDropQuery() {
			text += " without the query"
		}
		return text
	case r.GetAnswer() != nil:
		return fmt.Sprintf("answer %d", r.GetAnswer().GetStatus())
	case r.GetFiles() != nil && r.GetService() == "":
		return filesText(r.GetFiles())
	case r.GetFiles() != nil:
		return filesText(r.GetFiles()) + ", else " + place(r.GetService(), "", r.GetPort())
	case len(r.GetBackends()) == 0:
		return place(r.GetService(), "", r.GetPort())
	}
	sum, parts := uint32(0), []string(nil)
	for _, b := range r.GetBackends() {
		sum += policy.WeightOf(b)
	}
	for _, b := range r.GetBackends() {
		share := strings.TrimSuffix(fmt.Sprintf("%.1f", 100*float64(policy.WeightOf(b))/float64(sum)), ".0")
		to := share + "% " + place(b.GetService(), b.GetNamespace(), b.GetPort())
		if b.GetStatus() != 0 {
			to = fmt.Sprintf("%s%% answer %d", share, b.GetStatus())
		}
		if b.GetRegion() != "" {
			to += " in " + b.GetRegion()
		}
		if b.GetRequestHeaders() != nil || b.GetResponseHeaders() != nil {
			to += " with header changes"
		}
		parts = append(parts, to)
	}
	return strings.Join(parts, ", ")
}

// Restrictions describes the host pattern, the clients and the exceptions of a match.
func Restrictions(m *pb.RouteMatch) (all []string) {
	add := func(what string, values ...string) {
		if text := strings.Join(values, "|"); text != "" {
			all = append(all, what+text)
		}
	}
	x := m.GetExcept()
	add("host~", m.GetHostPattern())
	add("client ", m.GetClients()...)
	add("not path~", x.GetPaths()...)
	add("not method ", x.GetMethods()...)
	for _, name := range slices.Sorted(maps.Keys(x.GetHeaderPatterns())) {
		add("not header "+name+"~", x.GetHeaderPatterns()[name])
	}
	add("not host~", x.GetHostPatterns()...)
	add("not client ", x.GetClients()...)
	return all
}

// scope describes the listeners, the priority and the order of a route.
func scope(r *pb.Route) (all []string) {
	if len(r.GetListeners()) > 0 {
		all = append(all, "listener "+strings.Join(r.GetListeners(), "|"))
	}
	if r.GetPriority() != 0 {
		all = append(all, fmt.Sprintf("priority %d", r.GetPriority()))
	}
	if r.GetOrder() != "" {
		all = append(all, "order "+r.GetOrder())
	}
	return all
}

// OnlyAtEdges reports whether a route has a condition that sidecars and gRPC clients cannot evaluate.
func OnlyAtEdges(r *pb.Route) bool {
	return len(r.GetListeners())+len(r.GetMatch().GetClients())+len(r.GetMatch().GetExcept().GetClients()) > 0
}

// filesText describes the files of a route.
func filesText(f *pb.Files) string {
	if f.GetFile() != "" {
		return "file " + path.Join(f.GetRoot(), f.GetFile())
	}
	if f.GetFallback() != "" {
		return "files in " + f.GetRoot() + ", else " + f.GetFallback()
	}
	return "files in " + f.GetRoot()
}
