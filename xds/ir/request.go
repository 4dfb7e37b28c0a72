package ir

import (
	"iter"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/urlpath"
)

// Request is a request as a client sends it.
type Request struct {
	Host    string // with or without port
	Method  string
	Path    string // from `/`, with the query
	Headers map[string]string
	// Listener is the gateway listener. If it is empty, the routes of all listeners apply.
	Listener string
	// Client is the address of the client. The zero value is in no network.
	Client netip.Addr
}

// Match is a route that matches a request.
type Match struct {
	Host string // that of the route
	Route
}

// Matching returns the routes that match a request, the one that counts first. all are the routes of a namespace, sorted
// by name. It decides as Envoy does with the route table.
func Matching(q Request, all iter.Seq[*pb.Route]) []Match {
	hosts, byHost := routesFor(q.Host, all)
	q.Path, q.Headers = urlpath.Normalized(q.Path), lowered(q.Headers)
	q.Headers[":path"], q.Headers[":authority"] = q.Path, q.Host
	var matching []Match
	for at, routes := range byHost {
		slices.SortStableFunc(routes, byRank)
		for _, r := range routes {
			if r.matches(&q) && !slices.ContainsFunc(matching, func(m Match) bool { return m.Name == r.Name }) {
				matching = append(matching, Match{hosts[at], r})
			}
		}
	}
	return matching
}

// routesFor returns a host and the wider ones, and the routes of each.
func routesFor(name string, all iter.Seq[*pb.Route]) ([]string, [][]Route) {
	var hosts []string
	for host := PlainHost(name); ; host = registry.WiderHost(host) {
		if hosts = append(hosts, host); host == "*" {
			break
		}
	}
	byHost := make([][]Route, len(hosts))
	for r := range all {
		for _, host := range r.GetHosts() {
			if at := slices.Index(hosts, strings.ToLower(host)); at >= 0 {
				byHost[at] = append(byHost[at], wantedRoutes(r)...)
			}
		}
	}
	return hosts, byHost
}

// PlainHost returns a host as routes have it.
func PlainHost(host string) string {
	host = strings.ToLower(host)
	if at := strings.LastIndexByte(host, ':'); at > strings.LastIndexByte(host, ']') {
		host = host[:at]
	}
	return strings.TrimSuffix(host, ".")
}

func lowered(headers map[string]string) map[string]string {
	out := make(map[string]string, len(headers))
	for name, value := range headers {
		out[strings.ToLower(name)] = value
	}
	return out
}

// NormalizedPath returns the path of a request as a sidecar compares it, without the query, and false if
// the sidecar rejects the request as malformed.
func NormalizedPath(target string) (string, bool) {
	path, _, _ := strings.Cut(target, "?")
	return urlpath.Normalized(strings.ReplaceAll(path, `\`, "/")), !strings.Contains(target, "#") && !strings.Contains(path, "%00")
}

// matches reports whether a route matches a request whose path is normalized and whose headers are in lower case.
func (r Route) matches(q *Request) bool {
	path, query, _ := strings.Cut(q.Path, "?")
	return r.matchesPath(path) && matchesValues(r.Rule.GetMatch(), q, query) && r.meetsRestrictions(q, path)
}

func (r Route) matchesPath(path string) bool {
	switch {
	case r.Compare == CompareExact:
		return path == r.Prefix
	case r.Compare == CompareRegex:
		return wholly(r.Prefix, path)
	}
	rest, begins := strings.CutPrefix(path, r.Prefix)
	return begins && (!r.segments() || rest == "" || rest[0] == '/')
}

// pathMatcher returns matchesPath for many paths: it compiles an expression only once.
func (r Route) pathMatcher() func(path string) bool {
	if r.Compare == CompareRegex {
		if re, err := regexp.Compile("^(?:" + r.Prefix + ")$"); err == nil {
			return re.MatchString
		}
	}
	return r.matchesPath
}

func matchesValues(m *pb.RouteMatch, q *Request, query string) bool {
	if methods := m.GetMethods(); len(methods) > 0 && !slices.Contains(methods, q.Method) {
		return false
	}
	parameters := map[string]string{}
	for part := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(part, "=")
		if _, twice := parameters[name]; !twice {
			parameters[name] = value
		}
	}
	return matchesAll(m.GetHeaders(), q.Headers, equal) && matchesAll(m.GetHeaderPatterns(), q.Headers, wholly) &&
		matchesAll(m.GetQuery(), parameters, equal) && matchesAll(m.GetQueryPatterns(), parameters, wholly)
}

func matchesAll(asked, has map[string]string, match func(asked, value string) bool) bool {
	for name, value := range asked {
		if got, ok := has[name]; !ok || !match(value, got) {
			return false
		}
	}
	return true
}

func equal(a, b string) bool { return a == b }

// wholly reports whether a regular expression matches a whole text.
func wholly(pattern, text string) bool {
	re, err := regexp.Compile("^(?:" + pattern + ")$")
	return err == nil && re.MatchString(text)
}
