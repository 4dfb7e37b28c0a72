package resource

import (
	"context"
	"slices"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// maxSingleReads is the number of routes and gateways above which one list is cheaper than a read for each.
const maxSingleReads = 10

// entrance is a route, or a listener that forwards connections.
type entrance struct {
	registry.Item
	listener *pb.GatewayListener
	// services receive its requests, so their policies apply to it.
	services []registry.Ref
}

func entrancesOf(x registry.Item) (all []entrance) {
	switch m := x.Message.(type) {
	case *pb.Route: // the policies of a mirror do not apply
		all = append(all, entrance{x, nil, servicesIn(x.NamespaceKey, &pb.Route{Service: m.GetService(), Backends: m.GetBackends()})})
	case *pb.Gateway:
		for _, l := range m.GetListeners() {
			all = append(all, entrance{x, l, servicesIn(x.NamespaceKey, &pb.GatewayListener{Forward: l.GetForward()})})
		}
	}
	return all
}

// has reports whether a policy names the entrance or one of its services.
func (e entrance) has(g guard) bool {
	return g.target() == e.Ref || slices.Contains(e.services, g.target())
}

// succeeds reports whether e receives the requests of an entrance of the same or of a pruned resource.
func (e entrance) succeeds(old entrance) bool {
	if e.listener != nil {
		return len(e.services) > 0 && old.listener != nil && (e.Ref == old.Ref || takesOver(e.Item, old.Item)) &&
			(e.listener.GetPort() == old.listener.GetPort() || e.listener.GetName() == old.listener.GetName())
	}
	return len(e.services) > 0 && (e.Ref == old.Ref || sharesHost(old.Item, e.Item) && pathOf(e.Item) == pathOf(old.Item))
}

// checkDetachedGuards finds the protective policies of a service that the documents no longer lead to. One that is left
// protecting nothing is an error or a warning, as judgeLoss decides.
func (p *pruner) checkDetachedGuards(ctx context.Context, obsolete []registry.Ref) error {
	leaving, entries := map[registry.Ref]bool{}, 0
	for _, x := range p.r.all {
		if isEntry(x.Item().Ref) {
			entries++
		}
	}
	var pruned []entrance
	for _, ref := range obsolete {
		leaving[ref] = true
		if isEntry(ref) && entries > 0 {
			x, err := p.storedEntry(ctx, ref, entries+len(obsolete))
			if err != nil {
				return err
			}
			pruned = append(pruned, entrancesOf(x)...)
		}
	}
	for i := range p.r.all {
		x := &p.r.all[i]
		if !isEntry(x.Item().Ref) {
			continue
		}
		stored, err := p.storedEntry(ctx, x.Item().Ref, entries)
		if err == nil && stored.Message == nil {
			err = p.checkRenamed(ctx, x, leaving)
		}
		if err == nil {
			p.warnOfNarrowed(ctx, x, stored, leaving)
			err = p.checkEntry(ctx, x, stored, pruned, leaving)
		}
		if err != nil {
			return err
		}
	}
	p.warnOfAbandoned(ctx, leaving)
	return nil
}

// storedEntry reads one of several resources. The item has no message if there is none, or the caller may not read it.
func (p *pruner) storedEntry(ctx context.Context, ref registry.Ref, several int) (registry.Item, error) {
	if several > maxSingleReads {
		if all, err := p.r.listOnce(ctx, ref.Kind, ref.NamespaceKey); err == nil {
			if i, found := slices.BinarySearchFunc(all, ref.Name, compareName); found {
				return all[i], nil
			}
			return registry.Item{}, nil
		}
	}
	if !p.r.c.May(ctx, access.VerbGet, ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name) {
		return registry.Item{}, nil
	}
	x, err := p.currentItem(ctx, ref)
	if fault.Is(err, fault.Denied) || fault.Is(err, fault.Invalid) {
		return x, nil
	}
	return x, err
}

func (p *pruner) checkEntry(ctx context.Context, x *applied, stored registry.Item, pruned []entrance, leaving map[registry.Ref]bool) error {
	before, warned := slices.Concat(entrancesOf(stored), pruned), map[registry.Ref]bool{}
	for _, e := range entrancesOf(x.Item()) {
		for _, old := range before {
			bothRoutes := e.listener == nil && old.listener == nil && len(e.services) > 0
			if old.NamespaceKey != e.NamespaceKey || !bothRoutes && !e.succeeds(old) {
				continue
			}
			lost, err := p.lostGuards(ctx, old, e, leaving)
			if err != nil {
				return err
			}
			for _, g := range lost {
				affected, rejected := p.judgeLoss(ctx, e, old, stored, g.target(), leaving)
				if !affected {
					continue
				}
				used, err := p.isReached(ctx, g.target(), leaving)
				if err != nil {
					return err
				}
				text := g.Kind.Name() + " " + g.Name + " would no longer apply, because it targets service " + g.target().Name
				if rejected && !used {
					return fault.New(fault.Invalid, "%s", x.Problem(text+", to which nothing would lead")).
						WithHint("change the target of the policy too, or remove the policy")
				}
				if !warned[g.Ref] {
					p.r.a.Warn(x.Kind.Name(), x.Name, []string{text})
				}
				warned[g.Ref] = true
			}
		}
	}
	return nil
}

// lostGuards returns the policies of the services of old that neither apply to e nor have a replacement there.
func (p *pruner) lostGuards(ctx context.Context, old, e entrance, leaving map[registry.Ref]bool) (lost []guard, _ error) {
	dropped := slices.DeleteFunc(slices.Clone(old.services), func(s registry.Ref) bool { return slices.Contains(e.services, s) })
	if len(dropped) == 0 {
		return nil, nil
	}
	spaces := []registry.NamespaceKey{e.NamespaceKey}
	for _, service := range slices.Concat(dropped, e.services) {
		spaces = append(spaces, service.NamespaceKey)
	}
	slices.SortFunc(spaces, registry.NamespaceKey.Compare)
	var all []guard
	for _, in := range slices.Compact(spaces) {
		if _, known := p.guardsIn[in]; !known {
			more, err := p.guards(ctx, in, leaving)
			if err != nil {
				return nil, err
			}
			p.guardsIn[in] = more
		}
		all = append(all, p.guardsIn[in]...)
	}
	_, err := p.r.listOnce(ctx, record.KindAccess, dropped[0].NamespaceKey)
	if fault.Is(err, fault.Denied) && p.r.backends[docfile.ServiceOfRoute(e.Ref)].isWanted() &&
		(e.succeeds(old) || takesOver(e.Item, old.Item)) {
		p.r.a.Warn(e.Kind.Name(), e.Name, []string{"any policies of service " + dropped[0].Name + " no longer apply, and you may not list them"})
	}
	for _, g := range all {
		// A stored policy that applied before as well was an addition to g.
		replaces := func(o guard) bool { return o.Kind == g.Kind && e.has(o) && (!old.has(o) || p.isNewTarget(ctx, o)) }
		if slices.Contains(dropped, g.target()) && !slices.ContainsFunc(all, replaces) {
			lost = append(lost, g)
		}
	}
	return lost, nil
}

// isNewTarget reports whether the run gives a policy its target.
func (p *pruner) isNewTarget(ctx context.Context, g guard) bool {
	stored, _ := p.r.listOnce(ctx, g.Kind, g.NamespaceKey) // guards has returned the error
	i, found := slices.BinarySearchFunc(stored, g.Name, compareName)
	return !found || guard{Item: stored[i]}.target() != g.target()
}

// isReached reports whether a route or a listener that the caller can see leads to a service after the run.
func (p *pruner) isReached(ctx context.Context, service registry.Ref, leaving map[registry.Ref]bool) (bool, error) {
	leads := func(x registry.Item) bool {
		return slices.ContainsFunc(entrancesOf(x), func(e entrance) bool { return slices.Contains(e.services, service) })
	}
	if slices.ContainsFunc(p.r.all, func(x applied) bool { return leads(x.Item()) }) {
		return true, nil
	}
	lists, _ := p.r.userLists(ctx, service.NamespaceKey) // fewer lists can only make the check stricter
	for _, list := range slices.DeleteFunc(lists, func(ref registry.Ref) bool { return !isEntry(ref) }) {
		stored, err := p.r.listIfAllowed(ctx, list.Kind, list.NamespaceKey)
		if err != nil || slices.ContainsFunc(stored, func(x registry.Item) bool { return !p.documents[x.Ref] && !leaving[x.Ref] && leads(x) }) {
			return err == nil, err
		}
	}
	return false, nil
}
