package native

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// A group has no instances, certificates or proxies, so the caller's region gives the warnings about what it stores.

// ofGroup reports whether a view is that of a group's own store.
func ofGroup(v *registry.View) bool {
	self, _ := v.RegionAt(record.ScopeRegion)
	return self.Region.GetGroup() != nil
}

// warnsForGroup reports whether this region gives the warnings about a record that a group stores.
func (api *API) warnsForGroup(ref registry.Ref) bool {
	tenant, namespace, _ := api.cfg.Views.View().NamespaceIDs(ref.Tenant, ref.Namespace)
	_, stored := api.core.Reads.GroupOf(tenant, namespace)
	return stored && ref.Kind != record.KindConfig
}

// WarnForGroup adds this region's warnings to the response to a forwarded call, if that was a write to a group.
func (api *API) WarnForGroup(ctx context.Context, c *core.Caller, resp any) {
	var written *pb.Resource
	var warnings *[]string
	switch m := resp.(type) {
	case *pb.PutResourceResponse:
		written, warnings = m.GetResource(), &m.Warnings
	case *pb.RollbackResourceResponse:
		written, warnings = m.GetResource(), &m.Warnings
	case *pb.PutRouteResponse:
		written, warnings = registry.ResourceOf(record.KindRoute, m.GetRoute()), &m.Warnings
	case *pb.PutServiceResponse:
		written, warnings = registry.ResourceOf(record.KindService, m.GetService()), &m.Warnings
	default:
		return
	}
	ref, err := registry.ResourceRef(written)
	if err != nil || !api.warnsForGroup(ref) {
		return
	}
	// The copy may not have arrived yet. If the draft rejects the record, the warnings are those for the view without it.
	draft := registry.NewDraft(api.cfg.Views.View(), true, api.core.Writes.Of(ctx, c, nil))
	if m, ok := registry.ResourceRecord(written).(proto.Message); ok {
		_, _, _ = draft.Put(registry.Item{Ref: ref, Message: m})
	}
	*warnings = slices.Concat(*warnings, api.warningsOf(ctx, draft.View(), written), api.versionWarner(ctx, draft.View())(written))
}
