package native

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
	"supercluster/xds/routing/explain"
	"supercluster/xds/wording"
)

// maxOthers bounds the routes that an answer shows beside the one that counts.
const maxOthers = 20

// ExplainRoute shows what proxies do with a request.
func (r registryService) ExplainRoute(ctx context.Context, req *pb.ExplainRouteRequest) (*pb.ExplainRouteResponse, error) {
	host, path := explain.HostAsSent(req.GetHost()), cmp.Or(req.GetPath(), "/")
	if !strings.HasPrefix(path, "/") {
		return nil, fault.Field("path", "%q must start with `/`", path).WithHint("specify the host in `host`")
	}
	if err := mayExplain(ctx, registry.NamespaceOf(req.GetTenant(), req.GetNamespace())); err != nil {
		return nil, err
	}
	v, header, err := r.api.core.Reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	ns, err := v.Resolve("", req.GetTenant(), req.GetNamespace())
	if err != nil {
		return nil, err
	}
	by, err := gatewayOf(v.View, ns, req.GetGateway())
	if err != nil {
		return nil, err
	}
	if err := checkListener(v.View, ns, req.GetGateway(), req.GetHeaders()[":listener"]); err != nil {
		return nil, err
	}
	resp := &pb.ExplainRouteResponse{Header: header}
	gateway, ambiguity := receivingGateway(v.View, ns, req)
	if len(by) == 0 {
		resp.Warnings = v.NotServedNaming(ns, []string{ir.PlainHost(host)}, mayName(ctx, ns.Tenant, record.KindGateway))
	} else if owner := respondingNamespace(v.View, ns, gateway, host, req); owner != ns {
		if owner.Tenant == "" {
			resp.Warnings = []string{"the host belongs to another tenant, and a gateway serves other tenants only in the region where it was written"}
			return resp, nil
		}
		if !mayName(ctx, ns.Tenant, record.KindRoute)(owner) {
			resp.Warnings = []string{"the host belongs to another tenant, whose routes you may not list"}
			return resp, nil
		}
		if err := mayExplain(ctx, owner); err != nil {
			return nil, err
		}
		ns, resp.Tenant, resp.Namespace = owner, owner.Tenant, owner.Namespace
	}
	q := ir.Request{Host: host, Method: strings.ToUpper(cmp.Or(req.GetMethod(), "GET")), Path: path, Headers: req.GetHeaders()}
	if err := readOrigin(&q); err != nil {
		return nil, err
	}
	served := ir.ServedBy(v.View, routesOf(v.View, ns), by...)
	scope := explain.Scope{View: v.View, Namespace: ns, Routes: served}
	if gateway != nil {
		scope.Gateway = gateway.Message
	}
	d := scope.Decide(q)
	if d.Rejection != nil {
		return nil, d.Rejection
	}
	resp.Result, resp.Warnings = d.Result, slices.Concat(resp.Warnings, ambiguity, d.Warnings)
	if gateway != nil && d.Listener.GetRedirectHttps() {
		resp.Tenant, resp.Namespace = "", ""
		resp.Route = httpsRedirect(gateway, d.Listener, v.Placed(gateway.Origin, gateway.ModifyRevision))
		return resp, nil
	}
	for n, m := range d.Matches {
		rv, _ := v.Route(ns.Tenant, ns.Namespace, m.Name)
		out := &pb.MatchingRoute{Host: m.Host, Matches: wording.Matches(m.Rule), GoesTo: wording.GoesTo(m.Rule), Record: &pb.ExplainedRecord{
			Kind: "route", Name: m.Name, Source: v.Placed(rv.Origin, rv.ModifyRevision),
		}}
		switch {
		case n == 0:
			resp.Route = out
			resp.Settings = settings(v.View, ir.TargetsOf(ns, m.Rule, by...), m.Rule, out.GetRecord(), v.Placed)
			resp.Warnings = append(resp.Warnings, ir.OverlapsOf([]*pb.Route{m.Rule}, served).Warnings(m.Rule, targetsIn(v.View, ns))...)
			resp.Warnings = slices.Concat(resp.Warnings, ir.CallWarnings(v.View, m.Rule), rolloutWarnings(v.View, ir.TargetsOf(ns, m.Rule, by...)))
		case n <= maxOthers:
			resp.Others = append(resp.Others, out)
		}
	}
	if resp.GetRoute() == nil {
		resp.Settings = unmatchedSettings(v.View, ns, by, v.Placed)
	}
	return resp, nil
}

// receivingGateway returns the gateway that a request names, or else the first that has its listener, or nil.
// It warns if several have that listener.
func receivingGateway(v *registry.View, ns registry.NamespaceKey, req *pb.ExplainRouteRequest) (*registry.GatewayView, []string) {
	var first *registry.GatewayView
	isNamed := func(l *pb.GatewayListener) bool { return l.GetName() == req.GetHeaders()[":listener"] }
	for g := range v.Gateways(ns.Tenant, ns.Namespace) {
		if g.Message.GetName() == req.GetGateway() || req.GetGateway() == "" && slices.ContainsFunc(g.Message.GetListeners(), isNamed) {
			if first != nil {
				return first, []string{"this result is for gateway " + first.Message.GetName() + ", but gateway " + g.Message.GetName() +
					" has a listener of the same name: select one with --gateway"}
			}
			first = g
		}
	}
	return first, nil
}

// respondingNamespace returns the namespace that owns the host on a gateway of ns, or ns if the listener responds itself.
func respondingNamespace(
	v *registry.View, ns registry.NamespaceKey, g *registry.GatewayView, host string, req *pb.ExplainRouteRequest,
) registry.NamespaceKey {
	if g != nil && explain.RedirectsToHTTPS(g.Message, req.GetHeaders()[":listener"]) {
		return ns
	}
	owner, _ := v.OwnersOf(registry.GatewayKey{NamespaceKey: ns, Name: req.GetGateway()}).Of(ir.PlainHost(host))
	return owner
}

// httpsRedirect describes a listener with redirect_https as a route whose record is the gateway.
func httpsRedirect(g *registry.GatewayView, l *pb.GatewayListener, source *pb.Source) *pb.MatchingRoute {
	return &pb.MatchingRoute{
		Host: "*", Matches: "every request on listener " + l.GetName(), GoesTo: "redirect to HTTPS with status 301",
		Record: &pb.ExplainedRecord{Kind: "gateway", Name: g.Message.GetName(), Source: source},
	}
}

// readOrigin takes the listener and the client of a request from the pseudo-headers `:listener` and `:client`.
func readOrigin(q *ir.Request) (err error) {
	q.Listener = q.Headers[":listener"]
	if client := q.Headers[":client"]; client != "" {
		if q.Client, err = netip.ParseAddr(client); err != nil {
			return fault.Field("client", "%q is not a valid IP address", client).WithHint("for example, 10.0.0.7")
		}
	}
	return nil
}

// unmatchedSettings lists the settings that apply to the 404 response for a request without a route.
func unmatchedSettings(v *registry.View, ns registry.NamespaceKey, by []registry.TargetKey, source func(*record.Origin, uint64) *pb.Source) []*pb.ExplainedSetting {
	return slices.DeleteFunc(settings(v, ir.TargetsOf(ns, nil, by...), nil, nil, source), func(s *pb.ExplainedSetting) bool {
		field := s.GetField()
		return field != "lua" && !strings.HasPrefix(field, "response.headers.") && !strings.HasPrefix(field, "cors.")
	})
}

// mayExplain decides whether the caller may read what says how requests to a namespace go.
func mayExplain(ctx context.Context, in registry.NamespaceKey) error {
	for _, kind := range append(ir.RouteKinds(), record.KindRoute, record.KindGateway) {
		if err := core.CallFrom(ctx).Decide(core.On(access.VerbList, kind, in.Tenant, in.Namespace, "")); err != nil {
			return err
		}
	}
	return nil
}

// gatewayOf returns what the policies for a gateway are for; without a name nothing.
func gatewayOf(v *registry.View, ns registry.NamespaceKey, name string) ([]registry.TargetKey, error) {
	if name == "" {
		return nil, nil
	}
	if _, ok := v.Gateway(registry.GatewayKey{NamespaceKey: ns, Name: name}); !ok {
		err := fault.New(fault.NotFound, "namespace %q has no gateway %q", ns.Namespace, name)
		err.Field = "gateway"
		return nil, err
	}
	return []registry.TargetKey{ns.Target(pb.TargetKind_TARGET_KIND_GATEWAY, name)}, nil
}

// checkListener rejects a name that no listener of the gateway has. Without a gateway, the listeners
// that routes name count too, since a gateway of another namespace may serve these routes.
func checkListener(v *registry.View, ns registry.NamespaceKey, gateway, name string) error {
	if name == "" {
		return nil
	}
	var known []string
	for g := range v.Gateways(ns.Tenant, ns.Namespace) {
		for _, l := range g.Message.GetListeners() {
			if gateway == "" || g.Message.GetName() == gateway {
				known = append(known, l.GetName())
			}
		}
	}
	owner := fmt.Sprintf("gateway %q", gateway)
	if gateway == "" {
		owner = fmt.Sprintf("namespace %q", ns.Namespace)
		for r := range v.Routes(ns.Tenant, ns.Namespace) {
			known = append(known, r.Route.GetListeners()...)
		}
	}
	if slices.Contains(known, name) {
		return nil
	}
	err := fault.New(fault.NotFound, "%s has no listener %q", owner, name)
	if err.Field = "listener"; len(known) == 0 {
		return err.WithHint("omit the listener")
	}
	const maxShown = 64
	slices.Sort(known)
	if known = slices.Compact(known); len(known) > maxShown {
		known = append(known[:maxShown], "...")
	}
	return err.WithHint("use one of: %s", strings.Join(known, ", "))
}

// settings lists what policies for some targets, and the route itself, say of its requests.
func settings(v *registry.View, targets []registry.TargetKey, r *pb.Route, is *pb.ExplainedRecord, source func(*record.Origin, uint64) *pb.Source) []*pb.ExplainedSetting {
	var all []*pb.ExplainedSetting
	locked := false
	for _, s := range ir.Settings(v, time.Now(), targets) {
		locked = locked || ir.TimeoutsLocked(s.By.Policy)
		all = append(all, &pb.ExplainedSetting{
			Field: s.Field, Value: s.Value, Target: s.By.Target.String(),
			Policy: &pb.ExplainedRecord{Kind: s.By.Kind.Name(), Name: s.By.Policy.GetName(), Source: source(s.By.Origin, s.By.ModifyRevision)},
		})
	}
	if locked {
		return all
	}
	for _, s := range ir.OwnSettings(r) {
		all = slices.DeleteFunc(all, func(other *pb.ExplainedSetting) bool { return other.GetField() == s.Field })
		all = append(all, &pb.ExplainedSetting{Field: s.Field, Value: s.Value, Target: "route " + r.GetName(), Policy: is})
	}
	return all
}
