package native

import (
	"context"
	"slices"
	"strings"
	"testing"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// callWith returns the context of a caller that has one rule in TENANT or TENANT/NAMESPACE.
func callWith(ctx context.Context, scope, verb, kind string, names ...string) context.Context {
	parts := strings.Split(scope, "/")
	rules := access.CompileRules([]*pb.RoleRule{{Verbs: []string{verb}, Kinds: []string{kind}, Names: names}}, "")
	return core.WithCall(ctx, &core.Call{Caller: &core.Caller{Principal: access.Principal{
		Name: "ann", Identity: &pb.Identity{Name: "ann"}, Rights: access.NewRights([]access.Source{{Tenant: parts[0], Namespaces: parts[1:], Rules: rules}}),
	}}})
}

func TestAccessDecisions(t *testing.T) {
	callers := map[string]context.Context{
		"region":    callWith(t.Context(), "*", "list", "*"),
		"tenant":    callWith(t.Context(), "shop", "list", "*"),
		"namespace": callWith(t.Context(), "shop/cart", "list", "*"),
		"kind":      callWith(t.Context(), "shop/cart", "list", "limit"),
		"name":      callWith(t.Context(), "shop/cart", "list", "limit", "web"),
		"neighbor":  callWith(t.Context(), "shop/pay", "list", "*"),
		"stranger":  callWith(t.Context(), "bank", "list", "*"),
		"writer":    callWith(t.Context(), "*", "put", "*"),
	}
	cart, limit := registry.NamespaceOf("shop", "cart"), []record.Kind{record.KindLimit}
	for caller, ctx := range callers {
		visible, listErr := visibleIn(ctx, access.VerbList, record.KindLimit, "shop", "")
		rollouts := func(allowedOnly bool) bool {
			return mayListRollouts(ctx, ir.RouteKinds(), &pb.ListRolloutsRequest{Tenant: "shop", Namespace: "cart", AllowedOnly: allowedOnly}) == nil
		}
		for _, tt := range []struct {
			action  string
			got     bool
			allowed string
		}{
			{"start a list", listErr == nil, "region tenant namespace kind name neighbor"},
			{"see part of the tenant", visible.some("shop"), "region tenant namespace kind name neighbor"},
			{"see the region", visible.all("", ""), "region"},
			{"see the tenant", visible.all("shop", ""), "region tenant"},
			{"see the namespace", visible.all("shop", "cart"), "region tenant namespace kind"},
			{"see web", visible.one("shop", "cart", "web"), "region tenant namespace kind name"},
			{"see web2", visible.one("shop", "cart", "web2"), "region tenant namespace kind"},
			{"see the namespace in another tenant's warning", mayName(ctx, "bank", record.KindLimit)(cart), "region tenant namespace kind"},
			{"see check output", seesCheckOutput(ctx, "shop", "cart", "web"), "region tenant namespace"},
			{"explain a route", mayExplain(ctx, cart) == nil, "region tenant namespace"},
			{"list the status of limits", mayListStatus(ctx, limit, "shop", "cart", "") == nil, "region tenant namespace kind"},
			{"get the status of web", mayListStatus(ctx, limit, "shop", "cart", "web") == nil, "region tenant namespace kind name"},
			{"list all rollouts", rollouts(false), "region tenant namespace"},
			{"list the allowed rollouts", rollouts(true), "region tenant namespace kind name"},
		} {
			if tt.got != slices.Contains(strings.Fields(tt.allowed), caller) {
				t.Errorf("%s may %s: %v", caller, tt.action, tt.got)
			}
		}
	}
}
