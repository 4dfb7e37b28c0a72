package native

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/ir"
)

const firstRolloutWarning = "this is the first version of the policy: until it is promoted, only the canary proxies apply it"

// acceptedItem is an item as it would be stored, and the result that gets its warnings.
type acceptedItem struct {
	registry.Item
	rollsOut bool
	result   *pb.DocumentCheck
}

// warnOfItems gives items the warnings of their writes, for the view that has all of them. It reads
// the routes of a namespace once, not once for each route.
func (api *API) warnOfItems(ctx context.Context, v *registry.View, items []acceptedItem) error {
	if ofGroup(v) {
		return nil
	}
	routes := map[registry.NamespaceKey][]*pb.Route{}
	for _, x := range items {
		if r, ok := x.Message.(*pb.Route); ok {
			routes[x.NamespaceKey] = append(routes[x.NamespaceKey], r)
		}
	}
	overlaps := make(map[registry.NamespaceKey]ir.Overlaps, len(routes))
	for in, some := range routes {
		overlaps[in] = ir.OverlapsOf(some, routesOf(v, in))
	}
	ofVersions := api.versionWarner(ctx, v)
	warned := map[registry.ServiceKey]bool{}
	start := time.Now()
	deadline, limited := ctx.Deadline()
	for _, x := range items {
		if err := ctx.Err(); err != nil {
			return err
		}
		if limited && time.Since(start) > deadline.Sub(start)/3 { // the rest of the time is for the writes
			x.result.Warnings = []string{"this document and the following ones were not checked for warnings, for lack of time: increase --timeout to see them"}
			return nil
		}
		switch m := x.Message.(type) {
		case *pb.Instance:
			k := registry.ServiceOf(m.GetTenant(), m.GetNamespace(), m.GetService())
			if s, ok := v.Service(k); ok && !warned[k] {
				x.result.Warnings = ir.ProtocolWarning(s, m, m.GetChecks())
				warned[k] = len(x.result.Warnings) > 0
			}
			continue
		case *pb.Route:
			all := api.routeWarnings(ctx, v, m, overlaps[x.NamespaceKey])
			x.result.Warnings, x.result.WarningReasons = fault.Texts(all), status.WarningReasons(all)
		default:
			all := api.warningsWithReasons(ctx, v, x.Resource())
			x.result.Warnings, x.result.WarningReasons = fault.Texts(all), status.WarningReasons(all)
		}
		if s, ok := x.Message.(*pb.Service); ok && api.hasLocalBackends(v, s) {
			x.result.WarningReasons = status.WarningReasons([]fault.Warning{{Text: registry.TakeoverWarning, Reason: fault.LocalBackends}})
		}
		x.result.Warnings = append(x.result.Warnings, ofVersions(x.Resource())...)
		x.result.Warnings = append(x.result.Warnings, ir.ReconnectWarnings(api.cfg.Views.View(), v, x.Ref)...)
		if x.rollsOut && v.WrittenAt(x.Ref) == 0 {
			x.result.Warnings = append(x.result.Warnings, firstRolloutWarning)
		}
	}
	return nil
}

// overlapsOf returns the overlaps of one route. Only a redirect needs the routes of other hosts.
func overlapsOf(v *registry.View, m *pb.Route) ir.Overlaps {
	in := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
	if m.GetRedirect() != nil {
		return ir.OverlapsOf([]*pb.Route{m}, routesOf(v, in))
	}
	return ir.OverlapsOf([]*pb.Route{m}, v.RoutesOnHosts(in, m.GetHosts()))
}
