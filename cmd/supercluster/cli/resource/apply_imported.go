package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/migrate/conversion"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxLeftovers bounds the names in a warning about an earlier import.
const maxLeftovers = 20

// warnOfEarlierImports adds a warning to each imported gateway that replaces another one, if records of
// the earlier import stay in effect beside the new ones. It omits what the caller may not read.
func (r *applyRun) warnOfEarlierImports(ctx context.Context) {
	for i := range r.all {
		x := &r.all[i]
		if x.Kind != record.KindGateway || x.Name != conversion.GatewayName {
			continue
		}
		in := x.Item().NamespaceKey
		if !r.hasTraffic(in) {
			continue
		}
		request := &pb.GetResourceRequest{Kind: x.Kind.Name(), Tenant: in.Tenant, Namespace: in.Namespace, Name: x.Name}
		if _, err := r.c.Resources.GetResource(ctx, request); err != nil {
			continue
		}
		names := r.leftovers(ctx, in)
		if len(names) == 0 {
			continue
		}
		if len(names) > maxLeftovers {
			names = append(names[:maxLeftovers], fmt.Sprintf("and %d more", len(names)-maxLeftovers))
		}
		warning := "it replaces an earlier import, and these records stay in effect although the files do not contain them: " +
			strings.Join(names, ", ") + "; delete those that are obsolete, but not those in other files of this import, and use a separate namespace for each configuration"
		x.Warnings, x.ownWarnings = append(slices.Clip(x.Warnings), warning), append(slices.Clip(x.ownWarnings), warning)
	}
}

// hasTraffic reports whether the documents have a route or a service for a namespace. Without either,
// they are only a part of an import.
func (r *applyRun) hasTraffic(in registry.NamespaceKey) bool {
	for _, x := range r.all {
		if (x.Kind == record.KindRoute || x.Kind == record.KindService) && x.Item().NamespaceKey == in {
			return true
		}
	}
	return false
}

// leftovers names the routes, policies and consumers of a namespace that the documents do not replace, and
// the other fixed instances of the services that have instances among the documents.
func (r *applyRun) leftovers(ctx context.Context, in registry.NamespaceKey) (names []string) {
	written, services := map[registry.Ref]bool{}, map[string]bool{}
	for _, x := range r.all {
		ref := x.Item().Ref
		written[ref] = true
		if instance, ok := x.Message.(*pb.Instance); ok && ref.NamespaceKey == in {
			services[instance.GetService()] = true
		}
	}
	note := func(ref registry.Ref) {
		if !written[ref] {
			names = append(names, ref.Kind.Name()+" "+ref.Name)
		}
	}
	for _, kind := range []record.Kind{record.KindRoute, record.KindAccess, record.KindConsumer, record.KindLimit, record.KindTransform, record.KindResilience} {
		request := &pb.ListResourcesRequest{Kind: kind.Name(), Tenant: in.Tenant, Namespace: in.Namespace, PageSize: cli.PageSize}
		all, _, _ := cli.ListAll(ctx, r.c.Resources.ListResources, request, (*pb.ListResourcesResponse).GetResources)
		for _, resource := range all {
			if ref, err := registry.ResourceRef(resource); err == nil {
				note(ref)
			}
		}
	}
	for _, service := range slices.Sorted(maps.Keys(services)) {
		request := &pb.ListInstancesRequest{Tenant: in.Tenant, Namespace: in.Namespace, Service: service, PageSize: cli.PageSize}
		all, _, _ := cli.ListAll(ctx, r.c.Registry.ListInstances, request, (*pb.ListInstancesResponse).GetInstances)
		for _, instance := range all {
			if instance.GetOrigin() == nil && len(instance.GetChecks()) == 0 {
				note(registry.Ref{NamespaceKey: in, Kind: record.KindInstance, Name: registry.InstanceName(service, instance.GetId())})
			}
		}
	}
	return names
}
