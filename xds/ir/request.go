package ir

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/routing"
)

// Request is a request as a client sends it.
type Request struct {
	Host   string // with or without port
	Method string
	Path   string // from `/`, with the query
	// Headers separates the lines of a repeated header with "\n".
	Headers map[string]string
	// Listener is the gateway listener. If it is empty, the routes of all listeners apply.
	Listener string
	// Client is the address of the client. The zero value is in no network.
	Client netip.Addr
	// NormalizeSlashes and KeepSlashes are the settings of the listener.
	NormalizeSlashes, KeepSlashes bool
}

// routedRequest is a request as routes see it. It implements routing.Request.
type routedRequest struct {
	method, authority, listener string
	// target is path with the query. forwarded is what a backend receives without a rewrite.
	path, target, forwarded string
	fields                  []routing.Field
	client                  netip.Addr
}

// targets is routing.NormalizeTarget, but also has a result for a request that proxies reject.
func (q Request) targets() (routed, forwarded string) {
	routed, forwarded, ok := routing.NormalizeTarget(q.Path, routing.Slashes{Normalize: q.NormalizeSlashes, Keep: q.KeepSlashes})
	if !ok || !strings.HasPrefix(q.Path, "/") {
		routed = routing.Normalized(q.Path)
		return routed, routed
	}
	return routed, forwarded
}

func (q Request) routed() *routedRequest {
	r := &routedRequest{method: q.Method, authority: routing.NormalizeAuthority(q.Host), listener: q.Listener, client: q.Client.Unmap()}
	r.target, r.forwarded = q.targets()
	r.path, _, _ = strings.Cut(r.target, "?")
	for _, name := range slices.Sorted(maps.Keys(q.Headers)) {
		if strings.HasPrefix(name, ":") {
			continue
		}
		for line := range strings.SplitSeq(q.Headers[name], "\n") {
			r.fields = append(r.fields, routing.Field{Name: strings.ToLower(name), Value: line})
		}
	}
	return r
}

func (r *routedRequest) Fields() []routing.Field { return r.fields }

func (r *routedRequest) Origin() (string, netip.Addr) { return r.listener, r.client }

func (r *routedRequest) Lookup(name string) (string, bool) {
	switch name {
	case ":method":
		return r.method, true
	case ":path":
		return r.target, true
	case ":authority":
		return r.authority, true
	}
	return "", false
}

// Match is a route that matches a request.
type Match struct {
	Host string // that of the route
	Route
}

// Matching returns the routes that match a request, the one that counts first. all are the routes of a namespace, sorted
// by name. It decides as proxies do with the route table.
func Matching(q Request, all iter.Seq[*pb.Route]) []Match {
	hosts, byHost := routesFor(q.Host, all)
	routed := q.routed()
	var matching []Match
	for at, routes := range byHost {
		slices.SortStableFunc(routes, byRank)
		for _, r := range routes {
			if r.matches(routed) && !slices.ContainsFunc(matching, func(m Match) bool { return m.Name == r.Name }) {
				matching = append(matching, Match{hosts[at], r})
			}
		}
	}
	return matching
}

// routesFor returns a host and the wider ones, and the routes of each.
func routesFor(name string, all iter.Seq[*pb.Route]) ([]string, [][]Route) {
	hosts := hostsFor(name)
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
func PlainHost(host string) string { return routing.HostName(routing.NormalizeAuthority(host)) }

// hostsFor returns the hosts whose routes apply to a Host header, the most specific first.
func hostsFor(authority string) []string {
	name := PlainHost(authority)
	for hosts := []string{name}; ; {
		name = routing.NextWildcard(name)
		hosts = append(hosts, "*"+name)
		if name == "" {
			return hosts
		}
	}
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
	return routing.Normalized(strings.ReplaceAll(path, `\`, "/")), !strings.Contains(target, "#") && !strings.Contains(path, "%00")
}
