package standalone

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
	"supercluster/xds/urlpath"
)

// Two configurations are compared by requests, because an edit can rename, copy or reorder routes.

// match is what a route requires of a request, besides its host, method and listener.
type match struct {
	compare    ir.Compare
	path       string
	conditions string
}

func matchOf(r *pb.Route) match {
	m := match{compare: ir.ComparePrefix, path: cmp.Or(r.GetMatch().GetPrefix(), urlpath.PrefixOf(r))}
	if r.GetMatch() == nil {
		return m
	}
	rest := proto.CloneOf(r.GetMatch())
	if rest.GetRegex() != "" {
		m.compare, m.path = ir.CompareRegex, rest.GetRegex()
	} else if rest.GetPath() != "" {
		m.compare, m.path = ir.CompareExact, rest.GetPath()
	}
	rest.Prefix, rest.StartsWith, rest.Path, rest.Regex, rest.Methods = "", "", "", "", nil
	data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(rest) // it has been validated
	m.conditions = string(data)
	return m
}

// start returns the text with which all paths of a match start.
func (m match) start() string {
	if m.compare != ir.CompareRegex {
		return m.path
	}
	var literal string
	if re, err := regexp.Compile(strings.TrimPrefix(m.path, "^")); err == nil {
		literal, _ = re.LiteralPrefix()
	}
	return cmp.Or(literal, "/")
}

// includesMatch reports whether a route matches all requests of another, on a host and a listener that both have.
func includesMatch(wide, narrow *pb.Route) bool {
	w, n, methods := matchOf(wide), matchOf(narrow), narrow.GetMatch().GetMethods()
	if allowed := wide.GetMatch().GetMethods(); len(allowed) > 0 && !within(methods, allowed) {
		return false
	}
	if w.conditions != "" && w.conditions != n.conditions {
		return false
	}
	if w.compare != ir.ComparePrefix {
		return w.compare == n.compare && w.path == n.path
	}
	rest, starts := strings.CutPrefix(n.start(), w.path)
	if !starts || !wide.GetWholeSegments() || strings.HasSuffix(w.path, "/") {
		return starts
	}
	return strings.HasPrefix(rest, "/") || rest == "" && (n.compare == ir.CompareExact || narrow.GetWholeSegments())
}

type routeKey struct {
	registry.NamespaceKey
	title string
}

// table finds the routes for a request without trying those whose paths start differently.
type table struct {
	all []entrance
	// routes has the entrances by their hosts and the starts of their paths, and forwards by their titles and hosts.
	routes   map[[2]string][]entrance
	forwards map[[2]string]entrance
	named    map[routeKey]*pb.Route
	matchers map[*pb.Route]func(string) bool
	owners   *registry.HostOwners
	gateway  *pb.Gateway
}

// tableOf indexes the routes of some hosts, or all entrances if hosts is nil.
func (c *configuration) tableOf(hosts []string) *table {
	key := registry.GatewayKey{NamespaceKey: c.namespaces[0], Name: c.Gateway}
	t := &table{
		all: c.entrances(hosts), routes: map[[2]string][]entrance{}, forwards: map[[2]string]entrance{},
		named: map[routeKey]*pb.Route{}, matchers: map[*pb.Route]func(string) bool{},
		owners: c.view.OwnersOf(key), gateway: c.gateway(Proxy{Namespace: key.NamespaceKey, Gateway: key.Name}),
	}
	for _, e := range t.all {
		start := matchOf(e.route).start()
		for _, host := range e.hosts {
			if e.route == nil {
				t.forwards[[2]string{e.title, host}] = e
				continue
			}
			at := [2]string{strings.ToLower(host), start}
			t.routes[at], t.named[routeKey{e.NamespaceKey, e.title}] = append(t.routes[at], e), e.route
		}
	}
	return t
}

// matcher returns the condition of a route on the path.
func (t *table) matcher(r *pb.Route) func(path string) bool {
	if t.matchers[r] == nil {
		m := matchOf(r)
		is := routing.Match{Start: m.path, Exact: m.compare == ir.CompareExact, Segments: r.GetWholeSegments() && !strings.HasSuffix(m.path, "/")}
		if m.compare == ir.CompareRegex {
			is = routing.Match{}
			is.Pattern, _ = routing.Compile(routing.Whole(m.path)) // it has been validated
		}
		t.matchers[r] = func(path string) bool { return is.Matches("", path, nil) }
	}
	return t.matchers[r]
}

func (t *table) pathsOf(r *pb.Route) []string { return pathsOf(r, t.matcher(r)) }

// widening returns a host and the wildcards that cover it, the most specific first.
func widening(host string) []string {
	all := []string{host}
	for host != "*" {
		host = registry.WiderHost(host)
		all = append(all, host)
	}
	return all
}

// starting returns the routes for a host whose paths start as a path does.
func (t *table) starting(host, path string) (all []entrance) {
	for _, h := range widening(host) {
		for n := range len(path) {
			all = append(all, t.routes[[2]string{h, path[:n+1]}]...)
		}
	}
	return all
}

// receivers returns the routes that match a request. The first one receives it.
func (t *table) receivers(q ir.Request) (all []entrance) {
	path, _, _ := strings.Cut(q.Path, "?")
	found := map[*pb.Route]entrance{}
	for _, e := range t.starting(q.Host, path) {
		names := e.route.GetListeners()
		if (slices.Contains(names, q.Listener) || len(names) == 0 && !t.gateway.GetExplicitRoutes()) && t.matcher(e.route)(path) {
			found[e.route] = e
		}
	}
	routes := slices.SortedFunc(maps.Keys(found), func(a, b *pb.Route) int { return cmp.Compare(a.GetName(), b.GetName()) })
	owner, _ := t.owners.Of(q.Host)
	own := slices.DeleteFunc(slices.Clone(routes), func(r *pb.Route) bool { return found[r].NamespaceKey != owner })
	matches := ir.Matching(q, slices.Values(own))
	// Routes of another namespace count if there are no others, since an edit of the gateway would serve them unnoticed.
	if len(matches) == 0 {
		matches = ir.Matching(q, slices.Values(routes))
	}
	for _, m := range matches {
		all = append(all, found[m.Rule])
	}
	return all
}

// listenerPairs returns the earlier and the present name of each listener that serves routes, or one pair if all have the same routes.
func listenerPairs(before, now *table) (all [][2]string) {
	restricted := func(e entrance) bool { return len(e.route.GetListeners()) > 0 }
	if now.gateway == nil || !slices.ContainsFunc(before.all, restricted) && !slices.ContainsFunc(now.all, restricted) {
		return [][2]string{{}}
	}
	old := before.gateway.GetListeners()
	for _, l := range now.gateway.GetListeners() {
		name := l.GetName()
		i := slices.IndexFunc(old, func(o *pb.GatewayListener) bool {
			return o.GetPort() == l.GetPort() && o.GetAddress() == l.GetAddress()
		})
		if i >= 0 && !slices.ContainsFunc(old, func(o *pb.GatewayListener) bool { return o.GetName() == name }) {
			name = old[i].GetName()
		}
		if policy.ServesHTTP(l) && !l.GetRedirectHttps() {
			all = append(all, [2]string{name, l.GetName()})
		}
	}
	return all
}

// comparison has the policies of two configurations.
type comparison struct {
	// kept has the protecting policies whose targets the edit has not changed, and present all of them after it, by target.
	kept, present map[registry.TargetKey][]docfile.Document
	unchanged     map[registry.Ref]bool
}

func comparePolicies(before, now []docfile.Document) comparison {
	type index = map[registry.TargetKey][]docfile.Document
	x, had := comparison{index{}, index{}, map[registry.Ref]bool{}}, map[registry.Ref]docfile.Document{}
	for _, d := range before {
		had[d.Ref] = d
	}
	for _, d := range now {
		t := targetOf(d)
		x.present[t] = append(x.present[t], d)
		if was, ok := had[d.Ref]; ok && targetOf(was) == t {
			x.kept[t], x.unchanged[d.Ref] = append(x.kept[t], d), len(differing(was.Message, d.Message)) == 0
		}
	}
	return x
}

// protectedBy reports whether an entrance has a policy, an equal one, or one of its kind that the edit has written in its place.
func (x comparison) protectedBy(d docfile.Document, was, e entrance) bool {
	return slices.ContainsFunc(e.targets, func(t registry.TargetKey) bool {
		return slices.ContainsFunc(x.present[t], func(g docfile.Document) bool {
			return g.Kind == d.Kind && strictness(g) >= strictness(d) &&
				(!x.unchanged[g.Ref] && !slices.Contains(was.targets, t) || len(differing(d.Message, g.Message, "name", "target")) == 0)
		})
	})
}

// strictness ranks access policies: one admits only clients that authenticate, only listed ones, or all but some.
func strictness(d docfile.Document) int {
	a, _ := d.Message.(*pb.Access)
	if a.GetJwt() != nil || a.GetApiKey() != nil || a.GetBasic() != nil || a.GetLogin() != nil || a.GetExternal() != nil {
		return 2
	}
	return min(len(a.GetAllow()), 1)
}

// opened returns the policies that protected the requests of an entrance, and without which a receiver forwards them.
func (x comparison) opened(was, receiver entrance) (all []docfile.Document) {
	if receiver.route.GetRedirect() != nil || receiver.route.GetAnswer() != nil {
		return nil
	}
	for _, t := range was.targets {
		for _, d := range x.kept[t] {
			if !x.protectedBy(d, was, receiver) {
				all = append(all, d)
			}
		}
	}
	return all
}

// hostsAround returns the hosts of some routes, with the wildcards to which their requests can fall through.
func hostsAround(routes []docfile.Document) []string {
	all := []string{"*"}
	for _, d := range routes {
		for _, host := range d.Resource().GetRoute().GetHosts() {
			all = append(all, widening(strings.ToLower(host))...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
