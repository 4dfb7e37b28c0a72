package gatewayapi

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/migrate/conversion"
)

// The limits of a route.
const (
	maxHosts     = 32
	maxListeners = 64
)

// entry is a match of a rule. It becomes one route, or several if its listeners need different ones.
type entry struct {
	rule        *rule
	match       *match
	name        string
	attachments []*attachment
	priority    int32
}

func tooLarge(at *object) error {
	return fault.New(fault.TooLarge, "%s: the import results in more than %d documents", at.root.at, conversion.MaxDocuments).
		WithHint("import one Gateway at a time")
}

// checkSize rejects too many matches before the time is spent to convert them.
func checkSize(routes []*object) error {
	count := 0
	for _, o := range routes {
		for _, f := range o.spec.get("rules").items() {
			if count += max(len(f.get("matches").items()), 1); count > conversion.MaxDocuments {
				return tooLarge(o)
			}
		}
	}
	return nil
}

func (im *importer) convertRoute(o *object) {
	attachments, certain := im.placements[o].attachments, im.placements[o].certain
	if len(attachments) == 0 {
		if certain {
			o.directive.Differs("no listener accepts the route, so it is left out")
			o.spec.notNeeded("no listener accepts the route")
		} else {
			o.directive.Manual("the route is left out; see the verdicts of its parentRefs")
			o.spec.notNeeded("the route is left out")
		}
		return
	}
	rules := o.spec.get("rules").items()
	if len(rules) == 0 && o.kind == "HTTPRoute" {
		rules = []*field{nil} // the default rule matches everything and has no backend
	}
	understood := true
	for _, f := range o.spec.entries() {
		if f.key != "parentRefs" && (f.key != "rules" || !f.isList) {
			understood = f.understood("; correct it"+closed) && understood
		}
	}
	for i, f := range rules {
		r := im.convertRule(o, f)
		name := o.name
		if len(rules) > 1 {
			name += "-" + f.get("name").or(strconv.Itoa(i+1))
		}
		matches := f.get("matches").items()
		if len(matches) == 0 {
			matches = []*field{nil}
		}
		for _, m := range matches {
			im.entries = append(im.entries, &entry{rule: r, match: convertMatch(m, o.kind == "GRPCRoute"), name: name, attachments: attachments})
		}
		r.closed = !f.understood("; correct it"+closed) || !understood || r.closed
	}
}

// olderFirst orders objects by age and then by name. One that was never created is the newest.
func olderFirst(a, b *object) int {
	created := func(o *object) string { return o.root.get("metadata", "creationTimestamp").or("never") }
	return cmp.Or(cmp.Compare(created(a), created(b)), cmp.Compare(a.namespace+"/"+a.name, b.namespace+"/"+b.name))
}

// writeRoutes adds the routes, with priorities that give the precedence of the specification.
func (im *importer) writeRoutes() error {
	ranked := slices.Clone(im.entries)
	slices.SortStableFunc(ranked, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.rule.route.kind, b.rule.route.kind), slices.Compare(b.match.rank[:], a.match.rank[:]), olderFirst(a.rule.route, b.rule.route))
	})
	var priority int32
	for _, e := range slices.Backward(ranked) {
		priority++
		e.priority = priority
	}
	for _, e := range im.entries {
		for _, route := range e.routes() {
			im.write(e, route)
		}
		if len(im.Documents) > conversion.MaxDocuments {
			return tooLarge(e.rule.route)
		}
	}
	return nil
}

// routes returns the routes of an entry without names. Listeners share a route if nothing else differs.
func (e *entry) routes() (all []*pb.Route) {
	for _, a := range e.attachments {
		for hosts := range slices.Chunk(a.hosts, maxHosts) {
			route := e.action(a)
			route.Hosts, route.Priority = hosts, e.priority
			conditions := proto.CloneOf(e.match.conditions)
			if route.Prefix, conditions.Prefix = conditions.GetPrefix(), ""; proto.Size(conditions) > 0 {
				route.Match = conditions
			}
			at := slices.IndexFunc(all, func(other *pb.Route) bool {
				route.Listeners = other.GetListeners()
				return len(other.GetListeners()) < maxListeners && proto.Equal(route, other)
			})
			if at < 0 {
				route.Listeners, at, all = nil, len(all), append(all, route)
			}
			all[at].Listeners = append(all[at].Listeners, a.port.GetName())
		}
	}
	return all
}

func forbidden() *pb.Answer { return &pb.Answer{Status: 403} }

// action returns a route that has only the action of an entry on a listener.
func (e *entry) action(a *attachment) *pb.Route {
	r := e.rule
	change, ok := e.match.changePath(r.newPath)
	switch {
	case !ok || r.closed || e.match.closed || a.closed:
		return &pb.Route{Answer: forbidden()}
	case r.redirect != nil:
		return &pb.Route{Redirect: r.redirectFor(a.port, change)}
	}
	route := proto.CloneOf(r.action)
	if change != (pathChange{}) && route.GetAnswer() == nil {
		route.Rewrite = &pb.Rewrite{
			Host: route.GetRewrite().GetHost(), Path: change.path, Prefix: change.prefix, Regex: change.regex, Substitution: change.substitution,
		}
	}
	return route
}

// write adds a route and its policies.
func (im *importer) write(e *entry, route *pb.Route) {
	r := e.rule
	route.Name = im.Name("route", e.name)
	if err := conversion.Check(route); err != nil {
		r.route.directive.Manual("correct the rule for the route %s (%v)"+closed, route.GetName(), err)
		r.spec.get("filters").manual("the route %s is rejected; see the verdict of the %s", route.GetName(), r.route.kind)
		route = &pb.Route{
			Name: route.GetName(), Hosts: route.GetHosts(), Listeners: route.GetListeners(), Priority: route.GetPriority(),
			Prefix: route.GetPrefix(), Match: route.GetMatch(), Answer: forbidden(),
		}
		if conversion.Check(route) != nil {
			r.route.spec.get("hostnames").manual("the route is left out: %v", err)
			return
		}
	}
	from := func(fields ...*field) []*conversion.Directive {
		return append([]*conversion.Directive{r.route.directive}, directives(fields...)...)
	}
	document := im.Add(route, from(e.match.spec, r.spec.get("backendRefs"))...)
	if route.GetAnswer().GetStatus() == forbidden().GetStatus() {
		document.Comment = "Closed, because something that applies to it is not converted. See the manual steps in the report."
		r.route.directive.Manual("the route %s responds with 403 until the manual steps that affect it are done", route.GetName())
		return
	}
	target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: route.GetName()}
	if t := proto.CloneOf(r.transform); proto.Size(t) > 0 {
		t.Name, t.Target = route.GetName(), target
		im.Add(t, from(r.spec.get("filters"))...)
	}
	if p := proto.CloneOf(r.resilience); proto.Size(p) > 0 && route.GetAnswer() == nil && route.GetRedirect() == nil {
		p.Name, p.Target = route.GetName(), target
		im.Add(p, from(r.spec.get("retry"), r.spec.get("sessionPersistence"))...)
	}
}
