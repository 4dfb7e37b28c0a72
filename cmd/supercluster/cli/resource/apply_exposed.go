package resource

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// checkCopiedGuards rejects a later file that repeats the name of a protective policy for another route, as a copied file
// does, and so leaves a route of the documents without it. kept has the last document of each record in all.
func checkCopiedGuards(all, kept []docfile.Entry) error {
	last, guarded := map[registry.Ref]docfile.Entry{}, map[[2]registry.Ref]bool{}
	for _, x := range kept {
		last[x.Item().Ref] = x
		if ir.IsGuard(x.Kind) {
			guarded[[2]registry.Ref{{Kind: x.Kind}, guard{Item: x.Item()}.target()}] = true
		}
	}
	var problems []string
	for _, x := range all {
		if !ir.IsGuard(x.Kind) {
			continue
		}
		later, was := last[x.Item().Ref], guard{Item: x.Item()}.target()
		_, served := last[was]
		if was.Kind == record.KindRoute && served && !guarded[[2]registry.Ref{{Kind: x.Kind}, was}] &&
			(guard{Item: later.Item()}).target().Kind == record.KindRoute {
			problems = append(problems, later.Problem(fmt.Sprintf(
				"it replaces %s:%d, so route %s would lose the policy: rename one of the two policies", x.File, x.Line, was.Name)))
		}
	}
	if len(problems) > 0 {
		return fault.List(fault.Invalid, problems)
	}
	return nil
}

// checkRenamed rejects a new route that is a protected one under another name, if the files still have the policy for the old name
// and none for the new one. Otherwise its policy may follow, or it may be public on purpose. It skips what it cannot read.
func (p *pruner) checkRenamed(ctx context.Context, x *applied, leaving map[registry.Ref]bool) error {
	route, ok := x.Message.(*pb.Route)
	if !ok {
		return nil
	}
	e := entrancesOf(x.Item())[0]
	// The server has compared the route with all others, so most routes need no reads.
	rivals, suspect := map[string]bool{}, false
	for _, text := range x.Warnings {
		w := status.Warning(text, x.reasons)
		rivals[w.Details["route"]] = true
		suspect = suspect || w.Reason == fault.PolicyBypassed || w.Reason == fault.RouteShadowed
	}
	if len(e.services) == 0 || !suspect {
		return nil
	}
	normal, _ := registry.Normal(x.Kind, route) // the server has validated it
	guards, _ := p.guards(ctx, e.NamespaceKey, leaving)
	for _, g := range guards {
		old := g.target()
		replaces := func(o guard) bool { return o.Kind == g.Kind && e.has(o) }
		if old.Kind != record.KindRoute || p.documents[old] || leaving[old] || g.document == nil ||
			!rivals[old.Name] || slices.ContainsFunc(guards, replaces) {
			continue
		}
		stored, _ := p.storedEntry(ctx, old, 1)
		was, _ := stored.Message.(*pb.Route)
		if sameMatch(registry.Item{Message: normal}, stored) && slices.Equal(was.GetListeners(), route.GetListeners()) {
			text := fmt.Sprintf("it has the match of route %s, and would serve its requests without %s %s", old.Name, g.Kind.Name(), g.Name)
			return fault.New(fault.Invalid, "%s", x.Problem(text)).
				WithHint("add such a policy for route %s to the files, or delete %s %s first", x.Name, g.Kind.Name(), g.Name)
		}
	}
	return nil
}

// warnOfNarrowed warns if a protected route gives up a host or a path, and another route forwards those requests without
// the policy. It skips what it cannot read.
func (p *pruner) warnOfNarrowed(ctx context.Context, x *applied, stored registry.Item, leaving map[registry.Ref]bool) {
	route, ok := stored.Message.(*pb.Route)
	if !ok || sameMatch(x.Item(), stored) {
		return
	}
	for _, host := range route.GetHosts() {
		part := proto.CloneOf(route)
		part.Hosts = []string{host}
		given := registry.Item{Ref: stored.Ref, Message: part}
		if takesOver(x.Item(), given) {
			continue
		}
		guards, _ := p.guards(ctx, stored.NamespaceKey, leaving)
		for _, g := range guards {
			if !entrancesOf(stored)[0].has(g) || !entrancesOf(x.Item())[0].has(g) {
				continue
			}
			for _, other := range p.routesAfter(ctx, stored.NamespaceKey, leaving) {
				e := entrancesOf(other)[0]
				replaces := func(o guard) bool { return o.Kind == g.Kind && e.has(o) }
				if len(e.services) > 0 && takesOver(other, given) && !slices.ContainsFunc(guards, replaces) {
					p.r.a.Warn(x.Kind.Name(), x.Name, []string{fmt.Sprintf("it no longer matches %q, which route %s can forward without %s %s",
						host+pathOf(given), other.Name, g.Kind.Name(), g.Name)})
					return
				}
			}
		}
	}
}

// routesAfter returns the routes that a namespace has after the run, as far as the caller may list them.
func (p *pruner) routesAfter(ctx context.Context, in registry.NamespaceKey, leaving map[registry.Ref]bool) []registry.Item {
	stored, _ := p.r.listOnce(ctx, record.KindRoute, in)
	all := slices.DeleteFunc(slices.Clone(stored), func(x registry.Item) bool { return p.documents[x.Ref] || leaving[x.Ref] })
	for _, x := range p.r.all {
		if x.Kind == record.KindRoute && x.Item().NamespaceKey == in {
			all = append(all, x.Item())
		}
	}
	return all
}
