package standalone

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// exposure searches for requests that one configuration protects, and the next one forwards without the policy.
type exposure struct {
	comparison
	next        *configuration
	before, now *table
	// edited has the routes that only one of the tables has. hosts has their hosts, and below those for each wildcard.
	edited map[*pb.Route]bool
	hosts  map[string]bool
	below  map[string][]string
	// lost has the errors, and overlaps the warnings.
	lost, overlaps hazards
}

// exposed finds the protected requests that are now forwarded without a policy, although that has the same target.
// If hosts is not nil, the configurations differ only in the routes of those.
func (c *configuration) exposed(previous *configuration, hosts []string) (lost, overlaps hazards) {
	x := exposure{comparison: comparePolicies(previous.guards, c.guards), next: c, lost: hazards{}, overlaps: hazards{}}
	if len(x.kept) == 0 {
		return x.lost, x.overlaps
	}
	x.before, x.now = previous.tableOf(hosts), c.tableOf(hosts)
	x.findEdited()
	listeners := listenerPairs(x.before, x.now)
	sameGateway := len(differing(x.before.gateway, x.now.gateway)) == 0
	for _, was := range x.before.all {
		if !slices.ContainsFunc(was.targets, func(t registry.TargetKey) bool { return len(x.kept[t]) > 0 }) {
			continue
		}
		for _, own := range was.hosts {
			if was.route == nil {
				x.compareForward(was, own)
				continue
			}
			own = strings.ToLower(own)
			for _, host := range append([]string{own}, x.below[own]...) {
				if sameGateway && !slices.ContainsFunc(widening(host), func(h string) bool { return x.hosts[h] }) ||
					hosts != nil && !slices.Contains(hosts, host) {
					continue
				}
				for _, l := range listeners {
					x.compareRoute(was, host, l)
				}
			}
		}
	}
	return x.lost, x.overlaps
}

func (x *exposure) findEdited() {
	x.edited, x.hosts, x.below = map[*pb.Route]bool{}, map[string]bool{}, map[string][]string{}
	for _, pair := range [][2]*table{{x.before, x.now}, {x.now, x.before}} {
		for key, r := range pair[0].named {
			if other := pair[1].named[key]; other == nil || other != r && len(differing(r, other)) > 0 {
				x.edited[r] = true
				for _, host := range r.GetHosts() {
					x.hosts[strings.ToLower(host)] = true
				}
			}
		}
	}
	for _, host := range slices.Sorted(maps.Keys(x.hosts)) {
		for _, wider := range widening(host)[1:] {
			x.below[wider] = append(x.below[wider], host)
		}
	}
}

func (x *exposure) compareForward(was entrance, host string) {
	for _, h := range widening(host) {
		if e, ok := x.now.forwards[[2]string{was.title, h}]; ok {
			for _, d := range x.opened(was, e) {
				x.report(x.lost, d, e, "the connections")
			}
			return
		}
	}
}

// compareRoute tries requests of a protected route, and requests that it has in common with the edited routes.
func (x *exposure) compareRoute(was entrance, host string, listener [2]string) {
	paths := x.before.pathsOf(was.route)
	own := samples(host, paths, was.route)
	all, seen := slices.Clone(own), map[*pb.Route]bool{}
	for _, path := range paths {
		for _, e := range x.now.starting(host, path) {
			if !x.edited[e.route] || seen[e.route] {
				continue
			}
			seen[e.route] = true
			if e.route.GetMatch().GetExcept() != nil || len(x.opened(was, e)) > 0 {
				all = append(all, samples(host, x.commonPaths(was, e), was.route, e.route)...)
			}
		}
	}
	for _, q := range all {
		q.Listener = listener[1]
		receivers := x.now.receivers(q)
		if len(receivers) == 0 {
			continue
		}
		first, opened := receivers[0], x.opened(was, receivers[0])
		if len(opened) == 0 {
			continue
		}
		earlier := q
		earlier.Listener = listener[0]
		if old := x.before.receivers(earlier); len(old) == 0 || old[0].route != was.route {
			continue
		}
		for _, d := range opened {
			behind := slices.ContainsFunc(receivers[1:], func(e entrance) bool { return x.protectedBy(d, was, e) })
			inside := matchesAll(x.before.matcher(was.route), x.now.pathsOf(first.route))
			switch {
			case x.retired(d, was, first), behind && inside && narrower(first, was, host, own):
			case behind && !inside && !matchesAll(x.now.matcher(first.route), paths):
				x.report(x.overlaps, d, first, requestText(q, was.route, first.route))
			default:
				x.report(x.lost, d, first, requestText(q, was.route, first.route))
			}
		}
	}
}

// commonPaths returns paths that a route of the previous configuration and one of the next both match.
func (x *exposure) commonPaths(was, e entrance) []string {
	mine, theirs := x.before.pathsOf(was.route), x.now.pathsOf(e.route)
	all := slices.Concat(mine, theirs)
	for _, end := range theirs {
		all = append(all, strings.TrimSuffix(mine[0], "/")+end)
	}
	return slices.DeleteFunc(all, func(path string) bool { return !x.before.matcher(was.route)(path) || !x.now.matcher(e.route)(path) })
}

func matchesAll(matches func(string) bool, paths []string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool { return !matches(path) })
}

// narrower reports whether a route leaves some of the hosts, listeners or sample requests to a protected one.
func narrower(e, was entrance, host string, requests []ir.Request) bool {
	rank := func(of entrance) int {
		return slices.IndexFunc(widening(host), func(h string) bool { return slices.Contains(of.hosts, h) })
	}
	if names := e.route.GetListeners(); rank(e) < rank(was) || len(names) > 0 && !within(was.route.GetListeners(), names) {
		return true
	}
	matches := func(q ir.Request, r *pb.Route) bool { return len(ir.Matching(q, slices.Values([]*pb.Route{r}))) > 0 }
	return slices.ContainsFunc(requests, func(q ir.Request) bool { return matches(q, was.route) && !matches(q, e.route) })
}

// retired reports whether a policy only shields a service from requests that no longer reach it, because their route was deleted.
// That does not hold for access, since another service can have the same backends.
func (x *exposure) retired(d docfile.Document, was, receiver entrance) bool {
	_, access := d.Message.(*pb.Access)
	return !access && targetOf(d).Kind == pb.TargetKind_TARGET_KIND_SERVICE && !x.edited[receiver.route] &&
		x.now.named[routeKey{was.NamespaceKey, was.title}] == nil
}

func (x *exposure) report(to hazards, d docfile.Document, receiver entrance, what string) {
	title, known := receiver.title, x.next.hazards
	if known[hazard{d.Ref, targetOf(d).String()}]+known[hazard{d.Ref, title}]+to[hazard{d.Ref, "requests of " + title}] == "" {
		to.add(d, "requests of "+title, fmt.Sprintf("no longer applies to %s, which now forwards %s that it protected: "+
			"if that is intended, retarget, rename or delete the policy in the same edit", title, what))
	}
}

// requestText describes a request. It omits the values of headers and of the query, which can be secrets.
func requestText(q ir.Request, routes ...*pb.Route) string {
	path, _, asks := strings.Cut(q.Path, "?")
	text := fmt.Sprintf("the request %q", q.Method+" "+q.Host+path)
	if asks || len(q.Headers) > 0 {
		text += " with the headers and the query of the match"
	}
	if slices.ContainsFunc(routes, func(r *pb.Route) bool { return len(r.GetMatch().GetClients()) > 0 }) {
		text += " from " + q.Client.String()
	}
	if q.Listener != "" {
		text += " on listener " + q.Listener
	}
	return text
}
