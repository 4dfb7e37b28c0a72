package resource

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// serviceView is what the stored records and the documents say about a service before the run.
type serviceView struct {
	// before are its stored instances, and written those in the documents.
	before, written []*pb.Instance
	// exists is also true if the caller cannot find out.
	exists bool
	// leaves is true if the run prunes records of the service, and the documents have none.
	leaves bool
}

func (p *pruner) viewOf(ctx context.Context, service registry.Ref, leaving map[registry.Ref]bool) *serviceView {
	if v := p.services[service]; v != nil {
		return v
	}
	v, inFiles := &serviceView{}, p.documents[service]
	for _, x := range p.r.all {
		if in, ok := x.Message.(*pb.Instance); ok && in.GetService() == service.Name && x.Item().NamespaceKey == service.NamespaceKey {
			v.written, inFiles = append(v.written, in), true
		}
	}
	stored, known := &storedBackends{ref: service}, false
	if p.r.c.May(ctx, access.VerbGet, service.Kind.Name(), service.Tenant, service.Namespace, service.Name) {
		var err error
		stored, err = p.r.readBackends(ctx, service)
		known = err == nil
	}
	v.before = slices.Concat(stored.local, stored.remote)
	v.exists = inFiles || !known || stored.definition != nil || len(v.before) > 0
	v.leaves = !inFiles && (leaving[service] ||
		slices.ContainsFunc(stored.local, func(in *pb.Instance) bool { return leaving[stored.instanceRef(in)] }))
	p.services[service] = v
	return v
}

// sharesBackend reports whether e leads to an address of a service.
func (p *pruner) sharesBackend(ctx context.Context, e entrance, service registry.Ref, leaving map[registry.Ref]bool) bool {
	protected := p.viewOf(ctx, service, leaving).before
	return len(protected) > 0 && slices.ContainsFunc(e.services, func(s registry.Ref) bool {
		v := p.viewOf(ctx, s, leaving)
		instances := v.written
		if len(instances) == 0 {
			instances = v.before
		}
		return slices.ContainsFunc(instances, func(a *pb.Instance) bool {
			return slices.ContainsFunc(protected, func(b *pb.Instance) bool {
				return a.GetAddress() == b.GetAddress() && a.GetPort() == b.GetPort()
			})
		})
	})
}

// sameMatch reports whether a route matches the same requests as its stored version, which may have no message.
func sameMatch(route, stored registry.Item) bool {
	a, _ := route.Message.(*pb.Route)
	b, ok := stored.Message.(*pb.Route)
	return ok && slices.Equal(a.GetHosts(), b.GetHosts()) && a.GetPrefix() == b.GetPrefix() && proto.Equal(a.GetMatch(), b.GetMatch())
}

// judgeLoss decides about a policy of a service of old that does not apply to e. affected is false if e does not take
// the place of old. rejected is true if the loss is an error, unless the policy still protects something.
func (p *pruner) judgeLoss(
	ctx context.Context, e, old entrance, stored registry.Item, service registry.Ref, leaving map[registry.Ref]bool,
) (affected, rejected bool) {
	short := p.r.backends[docfile.ServiceOfRoute(e.Ref)].isWanted() && e.listener == nil || p.r.backends[service] != nil
	copied := e.Ref != old.Ref && p.sharesBackend(ctx, e, service, leaving)
	if !copied && !e.succeeds(old) {
		// A route that matches what it did before only gains the requests of a narrower one.
		unchanged := sameMatch(e.Item, stored)
		if !takesOver(e.Item, old.Item) && (unchanged || !takesOver(old.Item, e.Item)) {
			return false, false
		}
		if unchanged && !short {
			return true, false
		}
	}
	if short || !p.r.prune {
		return true, short
	}
	// A switch between two services that both remain is deliberate, as at the end of a canary release.
	unknown := func(s registry.Ref) bool { return !p.viewOf(ctx, s, leaving).exists }
	return true, copied || p.viewOf(ctx, service, leaving).leaves || slices.ContainsFunc(e.services, unknown)
}

// warnOfAbandoned warns if a document takes a protective policy away from a route or a gateway that is neither in the
// files nor pruned. It skips what it cannot read.
func (p *pruner) warnOfAbandoned(ctx context.Context, leaving map[registry.Ref]bool) {
	var written []guard
	for i, x := range p.r.all {
		if ir.IsGuard(x.Kind) {
			written = append(written, guard{x.Item(), &p.r.all[i]})
		}
	}
	for _, g := range written {
		was, err := p.storedEntry(ctx, g.Ref, len(written))
		if err != nil || was.Message == nil || (guard{Item: was}).target() == g.target() {
			continue
		}
		for _, x := range p.storedUnder(ctx, guard{Item: was}.target()) {
			covers := func(o guard) bool {
				t := o.target()
				wider := t == registry.Ref{} || t.Kind == record.KindGateway && x.Kind == record.KindRoute
				applies := slices.ContainsFunc(entrancesOf(x), func(e entrance) bool { return e.has(o) })
				return o.Kind == g.Kind && (o.Ref == g.Ref && wider || applies)
			}
			if x.Message != nil && !p.documents[x.Ref] && !leaving[x.Ref] && !slices.ContainsFunc(written, covers) {
				p.r.a.Warn(g.Kind.Name(), g.Name, []string{x.Kind.Name() + " " + x.Name + " loses this policy, " +
					"and keeps serving requests without it; if it was renamed, delete it, or apply its set with --prune"})
			}
		}
	}
}

// storedUnder returns the stored route or gateway that a policy targets, or the routes that lead to its service.
func (p *pruner) storedUnder(ctx context.Context, target registry.Ref) []registry.Item {
	if isEntry(target) {
		x, _ := p.storedEntry(ctx, target, 1)
		return []registry.Item{x}
	}
	if target.Kind != record.KindService {
		return nil
	}
	routes, _ := p.r.listOnce(ctx, record.KindRoute, target.NamespaceKey)
	return slices.DeleteFunc(slices.Clone(routes), func(x registry.Item) bool { return !slices.Contains(entrancesOf(x)[0].services, target) })
}
