package resource

import (
	"cmp"
	"context"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// guard is a protective policy as it will be after the run.
type guard struct {
	registry.Item
	// document is nil for a stored policy that the files do not contain.
	document *applied
}

func (g guard) target() registry.Ref {
	t := g.Message.(registry.TrafficPolicy).GetTarget()
	if t.GetKind() == pb.TargetKind_TARGET_KIND_SERVICE {
		return registry.Ref{NamespaceKey: g.NamespaceKey, Kind: record.KindService, Name: t.GetName()}
	}
	return routeOrGateway(g.NamespaceKey, t)
}

// checkStrandedGuards rejects files that replace a route or a gateway while a protective policy still names the old one.
func (p *pruner) checkStrandedGuards(ctx context.Context, obsolete []registry.Ref) error {
	type list struct {
		in   registry.NamespaceKey
		kind record.Kind
	}
	done, leaving := map[list]bool{}, map[registry.Ref]bool{}
	for _, ref := range obsolete {
		leaving[ref] = true
	}
	for _, ref := range obsolete {
		if !isEntry(ref) || done[list{ref.NamespaceKey, ref.Kind}] {
			continue
		}
		done[list{ref.NamespaceKey, ref.Kind}] = true
		guards, err := p.guards(ctx, ref.NamespaceKey, leaving)
		if err != nil {
			return err
		}
		for _, g := range guards {
			old := g.target()
			if old.Kind == record.KindService && (p.r.backends[old] != nil || leaving[old]) && !p.documents[old] {
				old.Kind = record.KindRoute // the service has the name of the route for which it was created
			}
			if old.Kind != ref.Kind || !leaving[old] {
				continue
			}
			if err := p.checkSuccessors(ctx, g, guards, old); err != nil {
				return err
			}
		}
	}
	return nil
}

// isEntry reports whether a resource lets requests in.
func isEntry(ref registry.Ref) bool {
	return ref.Kind == record.KindRoute || ref.Kind == record.KindGateway
}

// guards omits the stored policies that the caller may not list.
func (p *pruner) guards(ctx context.Context, in registry.NamespaceKey, leaving map[registry.Ref]bool) (all []guard, err error) {
	for i, x := range p.r.all {
		if ir.IsGuard(x.Kind) && x.Item().NamespaceKey == in {
			all = append(all, guard{x.Item(), &p.r.all[i]})
		}
	}
	for _, name := range registry.ResourceKinds() {
		if !ir.IsGuard(record.KindNamed(name)) {
			continue
		}
		stored, err := p.r.listIfAllowed(ctx, record.KindNamed(name), in)
		if err != nil {
			return nil, err
		}
		for _, x := range stored {
			if !p.documents[x.Ref] && !leaving[x.Ref] {
				all = append(all, guard{Item: x})
			}
		}
	}
	return all, nil
}

// checkSuccessors fails if a document may take the place of old, and has no policy of its own instead of g.
func (p *pruner) checkSuccessors(ctx context.Context, g guard, guards []guard, old registry.Ref) error {
	was, err := p.currentItem(ctx, old)
	if err != nil {
		return err
	}
	for _, x := range p.r.all {
		next := x.Item()
		if next.Kind != old.Kind || next.NamespaceKey != old.NamespaceKey || slices.ContainsFunc(guards, func(o guard) bool {
			return o.Kind == g.Kind && (o.target() == next.Ref || next.Kind == record.KindRoute && entrancesOf(next)[0].has(o))
		}) {
			continue
		}
		stored, err := p.currentItem(ctx, next.Ref)
		if err != nil {
			return err
		}
		// The owner of the files cannot remove the policy of someone else, so only a plain replacement is rejected then.
		// An earlier run may have written that.
		isNew, overlaps := stored.Message == nil, sharesHost(was, next)
		replaces := takesOver(next, was) || isNew && (overlaps || old.Kind == record.KindGateway)
		if !replaces && (g.document == nil || !isNew && !overlaps) {
			continue
		}
		text := "its target " + p.title(g.target()) + " would be pruned, and " + p.title(next.Ref) + " would serve requests without this policy"
		if g.document == nil {
			return fault.New(fault.Invalid, "%s: %s", p.title(g.Ref), text).
				WithHint("write such a policy for %s first, or delete this one", p.title(next.Ref))
		}
		return fault.New(fault.Invalid, "%s", g.document.Problem(text)).WithHint("change the target too, or remove the policy from the files")
	}
	return nil
}

// takesOver reports whether a route or a gateway can receive the requests of another one once that is deleted.
func takesOver(next, old registry.Item) bool {
	a, isGateway := next.Message.(*pb.Gateway)
	if !isGateway {
		route, _ := old.Message.(*pb.Route)
		return sharesHost(old, next) && (strings.HasPrefix(pathOf(old), pathOf(next)) || route.GetMatch().GetRegex() != "")
	}
	b, _ := old.Message.(*pb.Gateway)
	sharesProxy := slices.Equal(a.GetProxies(), b.GetProxies()) ||
		slices.ContainsFunc(a.GetProxies(), func(name string) bool { return slices.Contains(b.GetProxies(), name) })
	return sharesProxy && slices.ContainsFunc(a.GetListeners(), func(x *pb.GatewayListener) bool {
		return slices.ContainsFunc(b.GetListeners(), func(y *pb.GatewayListener) bool { return x.GetPort() == y.GetPort() })
	})
}

// pathOf returns the text with which all paths of a route start.
func pathOf(x registry.Item) string {
	route, _ := x.Message.(*pb.Route)
	return strings.TrimSuffix(cmp.Or(route.GetMatch().GetPath(), route.GetMatch().GetStartsWith(), route.GetPrefix()), "/")
}

// sharesHost reports whether two items are routes that can match the same host.
func sharesHost(a, b registry.Item) bool {
	covers := func(pattern, host string) bool {
		suffix, wildcard := strings.CutPrefix(pattern, "*")
		return strings.EqualFold(pattern, host) || wildcard && strings.HasSuffix(strings.ToLower(host), strings.ToLower(suffix))
	}
	first, _ := a.Message.(*pb.Route)
	second, _ := b.Message.(*pb.Route)
	return slices.ContainsFunc(first.GetHosts(), func(x string) bool {
		return slices.ContainsFunc(second.GetHosts(), func(y string) bool { return covers(x, y) || covers(y, x) })
	})
}
