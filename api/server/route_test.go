//go:build integration

package server

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// storedRoute writes a route past the checks, as an earlier version or another region did.
func (h *harness) storedRoute(t testing.TB, r *pb.Route) {
	t.Helper()
	value, err := proto.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	put := record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{Shard: record.ShardData}}
	put.Txn.Then = []record.TxnOp{{Type: record.TxnPut, Value: value, Key: record.Key{
		Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindRoute, Name: r.GetName(),
	}}}
	if _, err := h.region.Propose(t.Context(), put); err != nil {
		t.Fatal(err)
	}
}

// A stored route that nobody could write again is shown, explained and deleted like any other.
func TestRoute_StoredBeforeTheRules(t *testing.T) {
	h, ctx := newHarness(t), t.Context()
	h.register(t, "web", "1", "10.0.0.1", 80)
	old := &pb.Route{Name: "old", Hosts: []string{"Shop.example", "bücher.example"}, Prefix: "/*", Service: "web"}
	h.storedRoute(t, old)
	got, err := h.registry.GetRoute(ctx, &pb.GetRouteRequest{Name: "old"})
	if err != nil || got.GetRoute().GetPrefix() != "/*" || !slices.Equal(got.GetRoute().GetHosts(), old.GetHosts()) {
		t.Fatalf("%v, %v", got, err)
	}
	if all, err := h.registry.ListRoutes(ctx, &pb.ListRoutesRequest{}); err != nil || len(all.GetRoutes()) != 1 {
		t.Errorf("%v, %v", all, err)
	}
	if all, err := h.registry.Explain(ctx, &pb.ExplainRequest{Service: "web"}); err != nil || !strings.Contains(fmt.Sprint(all.GetRoutes()), `use \"/\" to match`) {
		t.Errorf("%v, %v", all, err)
	}
	_, err = h.registry.PutRoute(ctx, &pb.PutRouteRequest{Route: got.GetRoute()})
	wantFault(t, err, fault.Invalid, "route.prefix")
	if _, err := h.registry.DeleteRoute(ctx, &pb.DeleteRouteRequest{Name: "old"}); err != nil {
		t.Error(err)
	}
}

// taken finds the route that a proxy takes for a request.
func taken(m *ir.Mesh, role ir.Role, host, path string) string {
	for _, h := range widerHosts(host) {
		vh, ok := m.Host(role, "default", h)
		if !ok {
			continue
		}
		for _, r := range vh.Routes {
			if below(path, r.Prefix, r.Whole) {
				return r.Name
			}
		}
		return "" // a client looks at one host only
	}
	return ""
}

// widerHosts lists what a host may stand as in a table, the most exact first.
func widerHosts(host string) []string {
	all := []string{host}
	for _, rest, more := strings.Cut(host, "."); more; _, rest, more = strings.Cut(rest, ".") {
		all = append(all, "*."+rest)
	}
	return append(all, "*")
}

func below(path, prefix string, whole bool) bool {
	rest, ok := strings.CutPrefix(path, prefix)
	return ok && (!whole || strings.HasSuffix(prefix, "/") || rest == "" || rest[0] == '/')
}

// explainedFor finds the route of a request by nothing but what `explain` says.
func explainedFor(t *rapid.T, routes []*pb.ExplainedRoute, host, path string) string {
	path, _ = url.PathUnescape(path)
	for _, h := range widerHosts(host) {
		best, length := "", 0
		for _, r := range routes {
			prefix, _ := url.PathUnescape(r.GetPrefix())
			hidden := slices.ContainsFunc(r.GetHidden(), func(s string) bool { return strings.HasPrefix(s, h+": ") })
			if hidden || !slices.Contains(r.GetHosts(), h) || !below(path, prefix, strings.Contains(r.GetMatches(), "below")) {
				continue
			}
			if len(prefix) == length {
				t.Fatalf("%s%s: explain gives both %s and %s", host, path, best, r.GetName())
			}
			if len(prefix) > length {
				best, length = r.GetName(), len(prefix)
			}
		}
		if best != "" {
			return best
		}
	}
	return ""
}

// Whatever routes there are, a request takes the route that `explain` names, and never one that is said to be hidden.
func TestRoute_ExplainNamesTheOneThatMatches(t *testing.T) {
	h, ctx := newHarness(t), t.Context()
	services := []string{"s0", "s1"}
	for _, s := range services {
		h.register(t, s, "1", "10.0.0.1", 80)
	}
	hosts := []string{"a.b.c", "*.b.c", "*.c", "*", "x.c"}
	prefixes := []string{"/", "/a", "/a/", "/a/b", "/ab", "//", "//a", "/é", "/%C3%A9/", "/%c3%a9", "/a!", "/a%21", "/a!/%62"}
	paths := []string{"/", "/a", "/a/", "/a/b", "/a/c", "/ab", "/abc", "//", "//a/b", "/%C3%A9", "/%c3%a9/x", "/%C3%A9a", "/a!", "/a%21/b", "/a!/b/c", "/z"}
	rapid.Check(t, func(t *rapid.T) {
		for n := range 6 {
			_, err := h.registry.DeleteRoute(ctx, &pb.DeleteRouteRequest{Name: fmt.Sprint("r", n)})
			if err != nil && !fault.Is(fromGRPC(err), fault.NotFound) {
				t.Fatal(err)
			}
		}
		var last *pb.PutRouteResponse
		for _, n := range rapid.SliceOfNDistinct(rapid.IntRange(0, 5), 1, 6, rapid.ID[int]).Draw(t, "routes") {
			r := &pb.Route{
				Name:    fmt.Sprint("r", n),
				Hosts:   rapid.SliceOfNDistinct(rapid.SampledFrom(hosts), 1, 3, rapid.ID[string]).Draw(t, "hosts"),
				Prefix:  rapid.SampledFrom(prefixes).Draw(t, "prefix"),
				Service: rapid.SampledFrom(services).Draw(t, "service"),
			}
			var err error
			if last, err = h.registry.PutRoute(ctx, &pb.PutRouteRequest{Route: r}); err != nil {
				t.Fatal(err)
			}
		}
		var routes []*pb.ExplainedRoute
		for _, s := range services {
			r, err := h.registry.Explain(ctx, &pb.ExplainRequest{Service: s})
			if err != nil {
				t.Fatal(err)
			}
			routes = append(routes, r.GetRoutes()...)
		}
		said := map[string][]string{}
		for _, r := range routes {
			said[r.GetName()] = r.GetWarnings()
		}
		if !slices.Equal(said[last.GetRoute().GetName()], last.GetWarnings()) {
			t.Fatalf("explain warns %q, the put %q", said[last.GetRoute().GetName()], last.GetWarnings())
		}
		m := ir.New("default", "dc1")
		m.Step(h.views.View(), nil, registry.Changes{All: true})
		for _, role := range []ir.Role{ir.RoleEdge, ir.RoleSidecar} {
			for _, host := range []string{"a.b.c", "z.b.c", "b.c", "x.c", "other"} {
				for _, path := range paths {
					got := taken(m, role, host, path)
					if want := explainedFor(t, routes, host, path); got != want {
						t.Fatalf("%s%s: the %s takes %q, explain names %q", host, path, role, got, want)
					}
					if slices.ContainsFunc(said[got], func(w string) bool { return strings.HasPrefix(w, "the route is shadowed") }) {
						t.Fatalf("%s%s: %s is said to be hidden", host, path, got)
					}
				}
			}
		}
	})
}
