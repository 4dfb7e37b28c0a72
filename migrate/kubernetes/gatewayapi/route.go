package gatewayapi

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// maxHosts is the limit of a route document.
const maxHosts = 32

// route is a route of any kind, or an Ingress.
type route struct {
	*object
	parents     []parentResult
	attachments []attachment
	// listeners also has those that count the route without serving it.
	listeners []*listener
	// uncertain is set if the cluster may serve the route in a place that an import does not know.
	uncertain bool
	rules     []*rule
	entries   []*entry
	// unresolved is the first reference to a backend that is not valid.
	unresolved *problem
}

// entry is a match of a rule. It becomes one route document, or several if its listeners need different ones.
type entry struct {
	rule  *rule
	match *match
	// order decides among entries of the same priority.
	order string
	// variant tells apart the entries of an Ingress that have the same conditions.
	variant string
}

// convertRules adds the rules and entries of an HTTPRoute or a GRPCRoute.
func (t *translator) convertRules(r *route) {
	rules := r.spec.get("rules").items()
	if len(rules) == 0 && r.Kind == "HTTPRoute" {
		rules = []*field{nil} // the default rule matches everything and has no backend
	}
	understood := r.understood()
	for _, f := range rules {
		rule := t.convertRule(r, f)
		matches := f.get("matches").items()
		if len(matches) == 0 {
			matches = []*field{nil}
		}
		for _, m := range matches {
			r.add(rule, t.convertMatch(m, r.Kind == "GRPCRoute"))
		}
		rule.closed = !f.understood("; correct it"+closed) || !understood || rule.closed
	}
}

// understood reports whether the fields of a route outside its rules and parents were read.
func (r *route) understood() bool {
	all := true
	for _, f := range r.spec.entries() {
		if f.key != "parentRefs" && (f.key != "rules" || !f.isList) {
			all = f.understood("; correct it"+closed) && all
		}
	}
	return all
}

// add adds an entry. Among expressions, the longer one wins; then the older route, and its first rule.
func (r *route) add(rule *rule, m *match) *entry {
	length := 0
	if m.rank == rankRegex {
		length = min(m.length, maxPath)
	}
	e := &entry{rule: rule, match: m, order: fmt.Sprintf("%04d %s %04d", maxPath-length, r.age, len(r.entries))}
	r.entries = append(r.entries, e)
	return e
}

// portHosts is a set of hosts that a route serves on a listener of the result.
type portHosts struct {
	port  *pb.GatewayListener
	hosts []string
	// closed is set if a policy that cannot be applied targets the listener.
	closed bool
}

// byPort merges the attachments that share a port.
func (t *translator) byPort(attachments []attachment) (all []*portHosts) {
	for _, a := range attachments {
		shut := t.isGuarded(a.parent.Reference, a.name) || t.isGuarded(a.parent.gateway.Reference, "")
		at := slices.IndexFunc(all, func(p *portHosts) bool { return p.port == a.port && p.closed == shut })
		if at < 0 {
			at, all = len(all), append(all, &portHosts{port: a.port, closed: shut})
		}
		all[at].hosts = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[at].hosts, a.hosts))))
	}
	return all
}

// routes returns the documents of an entry without names and precedence. Listeners share one if nothing else differs.
// A closed one has no action.
func (e *entry) routes(ports []*portHosts) (all []*pb.Route) {
	for _, p := range ports {
		for hosts := range slices.Chunk(p.hosts, maxHosts) {
			route := e.action(p)
			conditions := proto.CloneOf(e.match.conditions)
			if route.Hosts, route.Prefix, conditions.Prefix = hosts, conditions.GetPrefix(), ""; proto.Size(conditions) > 0 {
				route.Match = conditions
			}
			at := slices.IndexFunc(all, func(other *pb.Route) bool {
				route.Listeners = other.GetListeners()
				return len(other.GetListeners()) < maxListeners && proto.Equal(route, other)
			})
			if at < 0 {
				route.Listeners, at, all = nil, len(all), append(all, route)
			}
			all[at].Listeners = append(all[at].Listeners, p.port.GetName())
		}
	}
	return all
}

func hasAction(r *pb.Route) bool {
	return r.GetService() != "" || len(r.GetBackends()) > 0 || r.GetRedirect() != nil || r.GetAnswer() != nil
}

// answering returns a route with the conditions of another that responds with a status.
func answering(r *pb.Route, status uint32) *pb.Route {
	return &pb.Route{
		Tenant: r.GetTenant(), Namespace: r.GetNamespace(), Name: r.GetName(), Hosts: r.GetHosts(), Listeners: r.GetListeners(),
		Priority: r.GetPriority(), Order: r.GetOrder(), Prefix: r.GetPrefix(), Match: r.GetMatch(), Answer: &pb.Answer{Status: status},
	}
}

// action returns a route that has only the action of an entry on a listener.
func (e *entry) action(p *portHosts) *pb.Route {
	r := e.rule
	change, ok := e.match.changePath(r.newPath)
	switch {
	case !ok || r.closed || e.match.closed || p.closed:
		return &pb.Route{}
	case r.redirect != nil:
		return &pb.Route{Redirect: r.redirectFor(p.port, change)}
	}
	route := proto.CloneOf(r.action)
	if change != (pathChange{}) && route.GetAnswer() == nil {
		route.Rewrite = &pb.Rewrite{
			Host: route.GetRewrite().GetHost(), Path: change.path, Prefix: change.prefix, Regex: change.regex, Substitution: change.substitution,
		}
	}
	return route
}

// policies returns the policies that the filters of a rule need for one of its documents, without names and targets.
func (r *rule) policies(route *pb.Route) (transform *pb.Transform, resilience *pb.Resilience) {
	if proto.Size(r.transform) > 0 {
		transform = proto.CloneOf(r.transform)
	}
	if proto.Size(r.resilience) > 0 && route.GetAnswer() == nil && route.GetRedirect() == nil {
		resilience = proto.CloneOf(r.resilience)
	}
	return transform, resilience
}
