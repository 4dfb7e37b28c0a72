package resources

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// InvalidMethods returns the entry that rejects methods with other characters than NGINX accepts. Many
// applications ignore the case of a method, so `delete` would pass a rule that denies DELETE. It is an
// entry because Envoy would create a filter for every request.
func InvalidMethods() *routev3.Route {
	m := prefix("/")
	m.Headers = []*routev3.HeaderMatcher{ // the most common methods do not reach the expression
		unless(methodName, envoyconf.Exactly("GET")), unless(methodName, envoyconf.Exactly("POST")), unless(methodName, envoyconf.Pattern(`[A-Z_-]+`)),
	}
	// The entry needs a name. Without one, its host would be treated as protected.
	return &routev3.Route{Name: "(invalid method)", Match: m, Action: answering(400, "invalid method\n")}
}

// methodGuard returns InvalidMethods if the host may decide by the method. Other hosts do without,
// since Envoy compiles the expressions of all hosts whenever one changes.
func methodGuard(host ir.Host) []*routev3.Route {
	if slices.ContainsFunc(host.Routes, routeReadsMethod) {
		return []*routev3.Route{InvalidMethods()}
	}
	return nil
}

func routeReadsMethod(r ir.Route) bool {
	m := r.Rule.GetMatch()
	return len(m.GetMethods())+len(m.GetExcept().GetMethods()) > 0 || mayReadMethod(r.Policies) ||
		slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return mayReadMethod(b.Policies) })
}

func mayReadMethod(p ir.Policies) bool {
	return len(p.AccessLevels()) > 0 || p.WAF != nil || p.Limit != nil || p.Transform.GetLua() != "" || p.Transform.GetExtProc() != nil
}
