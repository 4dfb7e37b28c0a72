package gatewayapi

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// maxConfined limits the routes of a namespace that are compared with all others. Beyond it, all of its routes are closed.
const maxConfined = 16

// confineClosedRoutes keeps a route that rejects all paths from hiding the routes of other namespaces. It replaces such
// a route with a closed copy of each route that it hides in its own namespace.
func (c *cluster) confineClosedRoutes(s *served) {
	counts, shared := map[string]int{}, false
	for _, d := range s.routes {
		if shared = shared || d.From.Namespace != s.routes[0].From.Namespace; d.anyPath {
			counts[d.From.Namespace]++
		}
	}
	if len(counts) == 0 || !shared {
		return
	}
	var kept, copies []Document
	removed := map[string][]*pb.Route{}
	for _, d := range s.routes {
		if d.anyPath && (counts[d.From.Namespace] > maxConfined || slices.ContainsFunc(s.routes, func(other Document) bool {
			return other.From.Namespace != d.From.Namespace && hides(d.GetRoute(), other.GetRoute())
		})) {
			removed[d.From.Namespace] = append(removed[d.From.Namespace], d.GetRoute())
		} else {
			kept = append(kept, d)
		}
	}
	for _, d := range kept {
		if closed := c.closedCopy(d.GetRoute(), removed[d.From.Namespace]); closed != nil {
			copies = append(copies, c.document(s, d.From, label(d.From.Name, d.GetRoute().GetName(), "closed"), closed))
		}
	}
	s.routes = append(copies, kept...)
}

// hides reports whether a route for all paths can take requests from a route that would serve them.
func hides(closer, r *pb.Route) bool {
	closed, served := closer.GetMatch().GetMethods(), r.GetMatch().GetMethods()
	return r.GetAnswer() == nil && shareAny(r.GetListeners(), closer.GetListeners()) && (len(closed) == 0 || len(served) == 0 || shareAny(closed, served)) &&
		slices.ContainsFunc(r.GetHosts(), func(host string) bool { return len(takenHosts(closer, r, host)) > 0 })
}

func shareAny(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// takenHosts returns the hosts of closer for which it is tried before one of the hosts of r. The narrower host comes first.
func takenHosts(closer, r *pb.Route, host string) (taken []string) {
	outranks := cmp.Or(cmp.Compare(r.GetPriority(), closer.GetPriority()), cmp.Compare(closer.GetOrder(), r.GetOrder())) < 0
	for _, own := range closer.GetHosts() {
		// The wildcard of an Ingress has a pattern, which limits it to one label.
		tooDeep := r.GetMatch().GetHostPattern() != "" && strings.Count(own, ".") != strings.Count(host, ".")
		if covers(host, own) && (own != host || outranks) && !tooDeep {
			taken = append(taken, own)
		}
	}
	return taken
}

// closedCopy returns a route that ranks directly before r, and rejects those of its requests that closers would take.
// If one route cannot describe them exactly, it rejects more of them. The result is nil if there are none.
func (c *cluster) closedCopy(r *pb.Route, closers []*pb.Route) *pb.Route {
	if len(closers) <= maxConfined {
		closers = slices.DeleteFunc(slices.Clone(closers), func(closer *pb.Route) bool { return !hides(closer, r) })
	}
	if len(closers) == 0 || r.GetAnswer() != nil {
		return nil
	}
	out := answering(r, closers[0].GetAnswer().GetStatus())
	last := len(r.GetOrder()) - 1 // a digit
	out.Order = r.GetOrder()[:last] + string(rune(r.GetOrder()[last]-1)) + "~"
	if len(closers) > maxConfined {
		return out
	}
	out.Listeners = slices.DeleteFunc(slices.Clone(r.GetListeners()), func(name string) bool {
		return !slices.ContainsFunc(closers, func(closer *pb.Route) bool { return slices.Contains(closer.GetListeners(), name) })
	})
	out.Hosts = nil
	var taken []string
	for _, host := range r.GetHosts() {
		before := len(taken)
		for _, closer := range closers {
			taken = append(taken, takenHosts(closer, r, host)...)
		}
		if len(taken) > before {
			out.Hosts = append(out.Hosts, host)
		}
	}
	narrow := sharedConditions(closers)
	if slices.ContainsFunc(out.GetHosts(), func(host string) bool { return !slices.Contains(taken, host) }) {
		slices.Sort(taken)
		narrow.HostPattern = strings.ReplaceAll(strings.ReplaceAll(regexp.QuoteMeta(strings.Join(slices.Compact(taken), " ")), " ", "|"), `\*`, ".+")
	}
	if len(r.GetMatch().GetMethods()) > 0 {
		narrow.Methods = nil
	}
	if proto.Size(narrow) > 0 {
		hosts := narrow.GetHostPattern() // they all match the route's own pattern
		proto.Merge(narrow, r.GetMatch())
		narrow.HostPattern = cmp.Or(hosts, narrow.GetHostPattern())
		if out.Match = narrow; c.valid(out) != nil {
			out.Match = r.GetMatch()
		}
	}
	return out
}

// sharedConditions returns the conditions on the method, the headers and the query, or none unless all routes have the same.
func sharedConditions(routes []*pb.Route) *pb.RouteMatch {
	of := func(r *pb.Route) *pb.RouteMatch {
		m := r.GetMatch()
		return &pb.RouteMatch{
			Methods: m.GetMethods(), Headers: m.GetHeaders(), HeaderPatterns: m.GetHeaderPatterns(), Query: m.GetQuery(), QueryPatterns: m.GetQueryPatterns(),
		}
	}
	first := of(routes[0])
	if slices.ContainsFunc(routes, func(r *pb.Route) bool { return !proto.Equal(of(r), first) }) {
		return &pb.RouteMatch{}
	}
	return proto.CloneOf(first)
}
