package resource

import (
	"context"
	"slices"
	"strings"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// storedBackends is the stored service with the name of a route.
type storedBackends struct {
	ref        registry.Ref
	definition *pb.Service // nil if there is none
	revision   uint64
	// wanted is the service for which the route's `to` stands, or nil if it has none.
	wanted *pb.Service
	// local are the instances of this region, and remote those that others export.
	local, remote []*pb.Instance
}

// isMarked reports whether a service or an instance was created for a route. Any other write replaces the mark.
func isMarked(m interface{ GetMetadata() map[string]string }, route string) bool {
	return m.GetMetadata()[registry.RouteMark] == route
}

func (s *storedBackends) isMarked() bool { return isMarked(s.definition, s.ref.Name) }

func (s *storedBackends) isWanted() bool { return s != nil && s.wanted != nil }

// instance returns an instance of this region, or nil.
func (s *storedBackends) instance(id string) *pb.Instance {
	if i := slices.IndexFunc(s.local, func(in *pb.Instance) bool { return in.GetId() == id }); i >= 0 {
		return s.local[i]
	}
	return nil
}

func (s *storedBackends) instanceRef(in *pb.Instance) registry.Ref {
	return registry.Ref{NamespaceKey: s.ref.NamespaceKey, Kind: record.KindInstance, Name: registry.InstanceName(s.ref.Name, in.GetId())}
}

// readBackends never returns nil.
func (r *applyRun) readBackends(ctx context.Context, service registry.Ref) (*storedBackends, error) {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	s := &storedBackends{ref: service}
	defined, err := r.c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: service.Kind.Name(), Tenant: service.Tenant, Namespace: service.Namespace, Name: service.Name, Read: readLatest(service.Kind),
	})
	if unlessNotFound(err) != nil {
		return s, err
	}
	if s.definition = defined.GetResource().GetService(); s.definition != nil {
		_, _, _, s.revision = Unwrap(defined.GetResource())
	}
	var region string
	all, err := cli.Pages(func(token string) ([]*pb.Instance, string, error) {
		resp, err := r.c.Registry.GetService(ctx, &pb.GetServiceRequest{
			Tenant: service.Tenant, Namespace: service.Namespace, Name: service.Name, PageSize: cli.PageSize, PageToken: token,
			Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
		})
		region = resp.GetHeader().GetRegion()
		return resp.GetInstances(), resp.GetNextPageToken(), err
	})
	for _, in := range all {
		if in.GetRegion() == region {
			s.local = append(s.local, in)
		} else {
			s.remote = append(s.remote, in)
		}
	}
	return s, unlessNotFound(err)
}

// findBackends adds to r.backends the services that were created for routes which have no `to` now. It skips what the
// caller may not read, because such routes require no permission for services, and stops at any other error.
func (r *applyRun) findBackends(ctx context.Context, routes []registry.Ref) error {
	listed := map[registry.NamespaceKey]map[string]bool{}
	for _, route := range routes {
		service := docfile.ServiceOfRoute(route)
		if r.backends[service] != nil {
			continue
		}
		marked, asked := listed[route.NamespaceKey]
		if !asked && len(routes) > 1 {
			marked = r.markedServices(ctx, route.NamespaceKey)
			listed[route.NamespaceKey] = marked
		}
		if marked != nil && !marked[route.Name] || !r.c.May(ctx, access.VerbGet, service.Kind.Name(), route.Tenant, route.Namespace, route.Name) {
			continue
		}
		stored, err := r.readBackends(ctx, service)
		switch {
		case fault.Is(err, fault.Denied), fault.Is(err, fault.Invalid):
		case err != nil:
			return err
		case stored.isMarked() || slices.ContainsFunc(stored.local, func(in *pb.Instance) bool { return isMarked(in, route.Name) }):
			r.backends[service] = stored
		}
	}
	return nil
}

// markedServices saves a read for each route. It returns nil if the services cannot be listed.
func (r *applyRun) markedServices(ctx context.Context, in registry.NamespaceKey) map[string]bool {
	all, err := r.list(ctx, record.KindService, in)
	if err != nil {
		return nil
	}
	marked := map[string]bool{}
	for _, x := range all {
		marked[x.Name] = isMarked(x.Message.(*pb.Service), x.Name)
	}
	return marked
}

// list reads the resources of a kind in a namespace, which need not exist.
func (r *applyRun) list(ctx context.Context, kind record.Kind, in registry.NamespaceKey) (items []registry.Item, err error) {
	if !r.c.May(ctx, access.VerbList, kind.Name(), in.Tenant, in.Namespace, "") {
		return nil, fault.New(fault.Denied, "you may not list the kind %s in namespace %q", kind.Name(), in.Namespace)
	}
	all, err := cli.Pages(func(token string) ([]*pb.Resource, string, error) {
		ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
		defer cancel()
		resp, err := r.c.Resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: kind.Name(), Tenant: in.Tenant, Namespace: in.Namespace, PageSize: cli.PageSize, PageToken: token,
			Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
		})
		return resp.GetResources(), resp.GetNextPageToken(), err
	})
	for _, resource := range all {
		_, m, _, _ := Unwrap(resource)
		items = append(items, registry.ItemOf(kind, m))
	}
	return items, unlessNotFound(err)
}

// listed is a result of list.
type listed struct {
	items []registry.Item
	err   error
}

// listOnce is list for the checks that precede the writes. The items are sorted by name, and must not be modified.
func (r *applyRun) listOnce(ctx context.Context, kind record.Kind, in registry.NamespaceKey) ([]registry.Item, error) {
	key := registry.Ref{NamespaceKey: in, Kind: kind}
	l, ok := r.lists[key]
	if !ok {
		l.items, l.err = r.list(ctx, kind, in)
		slices.SortFunc(l.items, func(a, b registry.Item) int { return compareName(a, b.Name) })
		if r.lists == nil {
			r.lists = map[registry.Ref]listed{}
		}
		r.lists[key] = l
	}
	return l.items, l.err
}

func compareName(x registry.Item, name string) int { return strings.Compare(x.Name, name) }

// listIfAllowed is listOnce for a check that a caller without the permission goes without.
func (r *applyRun) listIfAllowed(ctx context.Context, kind record.Kind, in registry.NamespaceKey) ([]registry.Item, error) {
	items, err := r.listOnce(ctx, kind, in)
	if fault.Is(err, fault.Denied) {
		return nil, nil
	}
	return items, err
}
