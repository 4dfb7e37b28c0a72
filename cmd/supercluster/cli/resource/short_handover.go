package resource

import (
	"context"
	"slices"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// handOver keeps routes with `to` serving during an edit. An instance is critical until the first result of a new check,
// so those that must take requests at once are registered as passing. It returns the documents with the retired instances.
func (r *applyRun) handOver(ctx context.Context, all []applied) []applied {
	wanted := map[registry.Ref][]*pb.Instance{}
	for _, x := range all {
		if in, ok := x.Message.(*pb.Instance); ok && x.Origin != "" {
			service, _ := x.Service()
			wanted[service] = append(wanted[service], in)
		}
	}
	for _, x := range slices.Clone(all) {
		stored := r.backends[docfile.ServiceOfRoute(x.Item().Ref)]
		if x.Kind != record.KindRoute || !stored.isWanted() {
			continue
		}
		instances, serving := wanted[stored.ref], false
		for _, in := range stored.local {
			switch {
			case slices.ContainsFunc(instances, func(w *pb.Instance) bool { return w.GetId() == in.GetId() }):
			case stored.changesTLS() && isMarked(in, x.Name):
				all = append(all, retired(&x, stored.ref, in))
			case isServing(in):
				serving = true
			}
		}
		if len(instances) > 0 && len(instances[0].GetChecks()) > 0 {
			presume(instances, r.formerBackends(ctx, x.Item(), stored), serving)
		}
	}
	return all
}

func isServing(in *pb.Instance) bool {
	return in.GetHealth() != pb.Health_HEALTH_CRITICAL && !in.GetDraining()
}

// presume passes the health of the former backends on to the instances at their addresses. The others must wait for
// their check, unless nothing else would serve a route that has been serving.
func presume(instances, former []*pb.Instance, othersServe bool) {
	var unknown []*pb.Instance
	for _, in := range instances {
		i := slices.IndexFunc(former, func(f *pb.Instance) bool { return f.GetAddress() == in.GetAddress() && f.GetPort() == in.GetPort() })
		if i < 0 {
			unknown = append(unknown, in)
		} else if isServing(former[i]) {
			in.Health, othersServe = pb.Health_HEALTH_PASSING, true
		}
	}
	if !othersServe && slices.ContainsFunc(former, isServing) {
		for _, in := range unknown {
			in.Health = pb.Health_HEALTH_PASSING
		}
	}
}

// formerBackends returns the instances of a route's service or, if that has none, those of the routes that it replaces.
// It skips what it cannot read, since the instances then merely wait for their checks.
func (r *applyRun) formerBackends(ctx context.Context, route registry.Item, own *storedBackends) (all []*pb.Instance) {
	if len(own.local) > 0 {
		return own.local
	}
	routes, err := r.listOnce(ctx, record.KindRoute, route.NamespaceKey)
	if fault.Is(err, fault.Denied) {
		stored, _ := (&pruner{r: r}).storedEntry(ctx, route.Ref, 1)
		routes = []registry.Item{stored}
	}
	for _, x := range routes {
		for _, old := range entrancesOf(x) {
			if !entrancesOf(route)[0].succeeds(old) {
				continue
			}
			for _, s := range old.services {
				if r.c.May(ctx, access.VerbGet, s.Kind.Name(), s.Tenant, s.Namespace, s.Name) {
					stored, _ := r.readBackends(ctx, s)
					all = append(all, stored.local...)
				}
			}
		}
	}
	return all
}

// changesTLS reports whether proxies can no longer connect to the stored instances that `to` does not list.
func (s *storedBackends) changesTLS() bool {
	was, now := s.definition.GetTls(), s.wanted.GetTls()
	return (was == nil) != (now == nil) || now.GetName() != "" && now.GetName() != was.GetName() ||
		registry.TLSAddresses(s.definition) != registry.TLSAddresses(s.wanted)
}

// retired returns an instance with a check that never passes. That takes it out of service in the transaction that
// changes the service, which cannot delete it.
func retired(route *applied, service registry.Ref, in *pb.Instance) applied {
	x := route.Generate(record.KindInstance, &pb.Instance{
		Tenant: service.Tenant, Namespace: service.Namespace, Service: service.Name, Id: in.GetId(),
		Address: in.GetAddress(), Port: in.GetPort(), Metadata: in.GetMetadata(),
		Checks: []*pb.Check{{Id: "retired", Type: pb.CheckType_CHECK_TYPE_TTL}},
	}, "to")
	return applied{Entry: x, retired: true}
}

// noteTakeover moves the server's warning about a generated service to its route.
func noteTakeover(all []*applied) {
	federated := map[registry.Ref]bool{}
	for _, x := range all {
		isLocal := func(text string) bool { return status.Warning(text, x.reasons).Reason == fault.LocalBackends }
		if i := slices.IndexFunc(x.Warnings, isLocal); i >= 0 && x.Origin != "" {
			x.Warnings, federated[x.Item().Ref] = slices.Delete(x.Warnings, i, i+1), true
		}
	}
	for _, x := range all {
		if x.onlyHere && federated[docfile.ServiceOfRoute(x.Item().Ref)] && !slices.Contains(x.Warnings, registry.TakeoverWarning) {
			x.Warnings = append(x.Warnings, registry.TakeoverWarning)
		}
	}
}
