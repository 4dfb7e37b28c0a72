package resources

import (
	"errors"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

const (
	closedBody = "this proxy cannot enforce the policies of the route\n"
	// rejectsPaths is the status of the entries of pathGuard, which have no name.
	rejectsPaths = 400
	// blockedMirrorMetadata marks a route that must stop mirroring to a protected service.
	blockedMirrorMetadata = "mirror-blocked"
)

// Fallback is a form of a virtual host for a proxy that rejects the full one. In each, no request
// passes a route without its access and waf policies. The cause of a rejection is not known, so
// each step keeps less that the proxy could reject.
type Fallback uint8

// The steps.
const (
	NoFallback Fallback = iota
	// SkipExpressions leaves out new routes with a regular expression, where that exposes nothing.
	SkipExpressions
	// CloseChanged makes the routes return 503 whose protection is new or changed.
	CloseChanged
	// KeepAccepted also replaces every other change that could be the cause.
	KeepAccepted
	// CloseHost makes the whole host return 503.
	CloseHost
)

// ClosedHost returns a virtual host that returns 503 for every request.
func (w *HostWriter) ClosedHost(h ir.Host) (*Resource, error) {
	return closedHost(w.Name(h.Name), h.Domains)
}

func closedHost(name string, domains []string) (*Resource, error) {
	all := &routev3.Route{Match: prefix("/")}
	closeRoute(all)
	return encodeHost(&routev3.VirtualHost{Name: name, Domains: domains, Routes: []*routev3.Route{all}})
}

// FallbackHost returns the first fallback for an encoded virtual host, from a step on, that differs
// from the host. accepted is an earlier version that a proxy acknowledged; nil if none is known.
func FallbackHost(host, accepted []byte, from Fallback) (*Resource, Fallback, error) {
	var vh, before routev3.VirtualHost
	if err := errors.Join(proto.Unmarshal(host, &vh), proto.Unmarshal(accepted, &before)); err != nil {
		return nil, from, err
	}
	known := knownRoutes{}
	for _, r := range before.GetRoutes() {
		known[routeIdentity(r)] = r
	}
	step := from
	for ; step < CloseHost; step++ {
		form := proto.CloneOf(&vh)
		switch step {
		case SkipExpressions:
			form.Routes = known.skipExpressions(form.GetRoutes())
		case CloseChanged:
			known.closeChanged(form.GetRoutes())
		default:
			form.Routes = known.skipExpressions(form.GetRoutes())
			known.keepAccepted(form.GetRoutes())
			form.TypedPerFilterConfig = before.GetTypedPerFilterConfig()
		}
		if !proto.Equal(form, &vh) {
			r, err := encodeHost(form)
			return r, step, err
		}
	}
	r, err := closedHost(vh.GetName(), vh.GetDomains())
	return r, step, err
}

// knownRoutes are the routes that a proxy accepted, by routeIdentity.
type knownRoutes map[string]*routev3.Route

func (known knownRoutes) closeChanged(routes []*routev3.Route) {
	for _, r := range routes {
		if len(checksOf(r)) > 0 && known[routeIdentity(r)] == nil {
			closeRoute(r)
		}
	}
}

// keepAccepted replaces routes by their accepted versions. It closes new ones that have filters or
// rewrite by an expression.
func (known knownRoutes) keepAccepted(routes []*routev3.Route) {
	for n, r := range routes {
		switch old := known[routeIdentity(r)]; {
		case old != nil:
			routes[n] = old
		case r.GetRoute().GetRegexRewrite() != nil, r.GetRedirect().GetRegexRewrite() != nil,
			slices.ContainsFunc(configsOf(r), func(c httpfilters.Configs) bool { return len(c) > 0 }):
			closeRoute(r)
		}
	}
}

// skipExpressions leaves out each new route that matches by a regular expression, if its requests
// then pass the same checks at whichever later route takes them.
func (known knownRoutes) skipExpressions(routes []*routev3.Route) (kept []*routev3.Route) {
	var later [][]string // the distinct sets of checks of later routes that serve requests
	for _, r := range slices.Backward(routes) {
		checks := slices.Concat(checksOf(r)...)
		bypasses := func(passed []string) bool {
			return slices.ContainsFunc(checks, func(c string) bool { return !slices.Contains(passed, c) })
		}
		reserves := r.GetDirectResponse().GetBody().GetInlineString() == ir.ReservedBody
		if hasExpression(r.GetMatch()) && !isBarrier(r) && !reserves && known[routeIdentity(r)] == nil && !slices.ContainsFunc(later, bypasses) {
			continue
		}
		kept = append(kept, r)
		for _, passed := range passedAt(r) {
			if !slices.ContainsFunc(later, func(o []string) bool { return slices.Equal(o, passed) }) {
				later = append(later, passed)
			}
		}
	}
	slices.Reverse(kept)
	return kept
}

func closeRoute(r *routev3.Route) {
	r.Action, r.TypedPerFilterConfig = answering(envoyconf.StatusUnavailable, closedBody), nil
}

// isBarrier reports whether a route only exists to keep requests from later ones.
func isBarrier(r *routev3.Route) bool {
	direct := r.GetDirectResponse()
	body := direct.GetBody().GetInlineString()
	closed := body == closedBody || strings.HasPrefix(body, builtinLacksText)
	return closed && len(r.GetTypedPerFilterConfig()) == 0 || r.GetName() == "" && direct.GetStatus() == rejectsPaths
}

func hasExpression(m *routev3.RouteMatch) bool {
	return m.GetSafeRegex() != nil ||
		slices.ContainsFunc(m.GetHeaders(), func(h *routev3.HeaderMatcher) bool {
			return h.GetName() != methodName && h.GetStringMatch().GetSafeRegex() != nil
		}) ||
		slices.ContainsFunc(m.GetQueryParameters(), func(q *routev3.QueryParameterMatcher) bool { return q.GetStringMatch().GetSafeRegex() != nil })
}

func isSecurityFilter(name string) bool {
	chain, _, _ := strings.Cut(name, "-")
	return chain == httpfilters.AccessName || chain == httpfilters.WAFName
}

// securityFilters returns the encoded access and waf filters among some configurations.
func securityFilters(configs httpfilters.Configs) (all []string) {
	if len(configs) == 0 {
		return nil
	}
	if config := configs[httpfilters.BuiltinName]; config != nil {
		return builtinChecks(config.GetValue())
	}
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if !isSecurityFilter(name) {
			continue
		}
		var chain chainv3.FilterChainConfigPerRoute
		if !configs[name].MessageIs(&chain) || configs[name].UnmarshalTo(&chain) != nil {
			all = append(all, string(configs[name].GetValue()))
		}
		for _, f := range chain.GetFilterChain().GetFilters() {
			all = append(all, string(f.GetTypedConfig().GetValue()))
		}
	}
	return all
}

// builtinChecks returns the encoded access and waf policies of an encoded pb.BuiltinPolicies.
func builtinChecks(encoded []byte) []string {
	var p pb.BuiltinPolicies
	if proto.Unmarshal(encoded, &p) != nil {
		return []string{string(encoded)}
	}
	return slices.DeleteFunc([]string{envoyconf.Deterministic(p.GetAccess()), envoyconf.Deterministic(p.GetWaf())}, func(s string) bool { return s == "" })
}

// checksOf returns the security filters of a route and of each backend; nil if none has any.
func checksOf(r *routev3.Route) (all [][]string) {
	protected := false
	for _, configs := range configsOf(r) {
		checks := securityFilters(configs)
		all, protected = append(all, checks), protected || len(checks) > 0
	}
	if !protected {
		return nil
	}
	return all
}

// passedAt returns the checks that a request passes, for each way in which a route forwards it.
func passedAt(r *routev3.Route) [][]string {
	switch all := checksOf(r); {
	case r.GetRoute() == nil && r.GetTypedPerFilterConfig()[httpfilters.FileServerName] == nil && r.GetTypedPerFilterConfig()[httpfilters.BuiltinName] == nil:
		return nil
	case len(all) == 0:
		return [][]string{nil}
	case len(all) == 1:
		return all
	default:
		return all[1:] // a backend has the policies of its route too
	}
}

// protectionOf returns the requests that a route takes and the checks that it makes, to compare.
func protectionOf(r *routev3.Route, checks [][]string) []string {
	parts := []string{envoyconf.Deterministic(r.GetMatch())}
	for _, some := range checks {
		parts = append(append(parts, some...), "")
	}
	return parts
}

// routeIdentity is equal for versions of a route that send the same requests through the same
// checks to the same services.
func routeIdentity(r *routev3.Route) string {
	parts := append(protectionOf(r, checksOf(r)), r.GetName(), r.GetRoute().GetCluster())
	for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
		parts = append(parts, c.GetName())
	}
	for _, m := range r.GetRoute().GetRequestMirrorPolicies() {
		parts = append(parts, m.GetCluster())
	}
	if isBarrier(r) {
		parts = append(parts, closedBody)
	}
	return VersionText(digest(parts))
}

// encodeHost encodes a virtual host with the mark of its protection.
func encodeHost(vh *routev3.VirtualHost) (*Resource, error) {
	r, err := Encode(VirtualHost, vh.GetName(), vh)
	if err != nil {
		return nil, err
	}
	var parts []string
	for _, route := range vh.GetRoutes() {
		parts = append(parts, protectionParts(route)...)
	}
	return r.marked(VirtualHost, Marks{Security: digest(parts)}), nil
}

// protectionParts returns what an entry adds to the mark of its host.
func protectionParts(route *routev3.Route) (parts []string) {
	if checks := checksOf(route); len(checks) > 0 || isBarrier(route) {
		parts = protectionOf(route, checks)
	}
	if route.GetMetadata().GetFilterMetadata()[blockedMirrorMetadata] != nil {
		parts = append(parts, blockedMirrorMetadata, route.GetName())
	}
	return parts
}
