package ir

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/naming"
	"supercluster/xds/routing"
)

// AuthCluster is the cluster of `supercluster auth`. It is always that of the proxy's own tenant: a program of a tenant that a gateway serves
// could name any consumer.
const AuthCluster = policy.AuthService

// AccessLevels returns the access policies in the order in which a request passes them: the most general first, but that of a shared gateway
// before all of another tenant. So nothing that a tenant verifies or changes counts for the gateway's rules.
func (p Policies) AccessLevels() []*pb.Access {
	var own, served []*pb.Access
	for _, level := range p.Access.GetLevels() {
		if p.served(level) {
			served = append(served, level)
		} else {
			own = append(own, level)
		}
	}
	return append(own, served...)
}

// served reports whether a policy is of another tenant than the proxies.
func (p Policies) served(level *pb.Access) bool {
	return p.Proxies != "" && p.Proxies != level.GetTenant()
}

// KeysCluster returns the name of the cluster with the keys for the tokens of a policy; empty if it names no service.
func (p Policies) KeysCluster(level *pb.Access) string {
	k := level.GetJwt().GetKeys()
	return p.clusterOf(level, k.GetService(), "", k.GetPort())
}

// ExternalCluster returns the name of the cluster of a policy's authorization service; empty if it has none.
func (p Policies) ExternalCluster(level *pb.Access) string {
	x := level.GetExternal()
	return p.clusterOf(level, x.GetService(), x.GetNamespace(), x.GetPort())
}

func (p Policies) clusterOf(level *pb.Access, service, namespace, port string) string {
	if service == "" {
		return ""
	}
	name := naming.Name(service, cmp.Or(namespace, level.GetNamespace()), port)
	if p.served(level) {
		return naming.OfTenant(level.GetTenant(), name)
	}
	return name
}

// accessClusters returns the names of the clusters that the access policies need.
func (p Policies) accessClusters() (all []string) {
	for _, level := range p.Access.GetLevels() {
		all = append(all, p.KeysCluster(level), p.ExternalCluster(level))
		if policy.NeedsAuthService(level) {
			all = append(all, AuthCluster)
		}
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// ConsumerNamespaces visits the namespace of each policy of a host that accepts API keys or passwords, some several times.
func (h Host) ConsumerNamespaces(visit func(registry.NamespaceKey)) {
	each := func(levels *pb.AccessLevels) {
		for _, level := range levels.GetLevels() {
			if policy.TakesConsumers(level) {
				visit(registry.NamespaceOf(level.GetTenant(), policy.ConsumerNamespace(level)))
			}
		}
	}
	for _, r := range h.Routes {
		each(r.Policies.Access)
		for _, b := range r.Backends {
			each(b.Policies.Access)
		}
	}
}

// PathForms returns the forms in which the path of a rule may arrive, without a slash at the end.
func PathForms(path string) []string { return routing.EscapedForms(strings.TrimSuffix(path, "/")) }

// AmbiguousPath matches paths that many services read as other ones: they merge slashes, decode %2F and %5C, or drop what follows a semicolon.
const AmbiguousPath = `.*(//|;|%2[fF]|%5[cC]).*`

// PathWarnings says if proxies refuse a request for its path, before they try the routes of a namespace.
func PathWarnings(v *registry.View, in registry.NamespaceKey, q Request, all iter.Seq[*pb.Route]) []string {
	var h Host
	at := &Mesh{}
	_, byHost := routesFor(q.Host, all)
	for n := 0; n < len(byHost) && !coverAll(h.Routes); n++ {
		h.inherit(ordered(byHost[n]))
	}
	for n := range h.Routes {
		h.Routes[n].Policies = at.routed(v, TargetsOf(in, h.Routes[n].Rule))
	}
	rejection := h.spellingWarnings(q.routed())
	return append(rejection, guessWarnings(h.Routes, q, len(rejection) > 0)...)
}

// spellingWarnings says why a host rejects the spelling of a path, if it does.
func (h Host) spellingWarnings(q *routedRequest) []string {
	for _, s := range h.Spellings() {
		switch {
		case !s.matches(q):
		case len(s.Of) > 0:
			return []string{fmt.Sprintf("proxies return 400 instead: a service could interpret this path as belonging to route %q, which has its own policy", s.Of[0].Name)}
		case s.Pattern == AmbiguousPath && h.PathDecidesAccess():
			return []string{"proxies return 400 instead: a service could interpret this path as belonging to a route with an access policy; set `literal_paths: true` in that policy to allow it"}
		default:
			return []string{"proxies return 400 instead: a service could interpret this path as belonging to a route with its own policy; to allow it, give that route an access policy with `literal_paths: true`"}
		}
	}
	return nil
}

// PathDecidesAccess reports whether a request could avoid an access policy by matching another route to the same service. A path that the service
// reads otherwise than the proxy, such as //admin, would do that. Only policies for routes differ between such routes.
func (h Host) PathDecidesAccess() bool {
	if !slices.ContainsFunc(h.Routes, func(r Route) bool { return slices.ContainsFunc(r.Policies.Access.GetLevels(), guardsPaths) }) {
		return false
	}
	return slices.ContainsFunc(h.Routes, func(r Route) bool { return r.Name != h.Routes[0].Name })
}

// guardsPaths reports whether a policy is for a route, and services may read paths in several ways.
func guardsPaths(level *pb.Access) bool { return forRoute(level) && !level.GetLiteralPaths() }

func authServiceWarnings(p *pb.Access, targets Targets) []fault.Warning {
	if !policy.NeedsAuthService(p) || targets(registry.DefaultNamespace, policy.AuthService).Instances > 0 {
		return nil
	}
	return fault.WarningsFor(fault.OtherClients, "for Envoy only, `supercluster auth` is not running for this tenant: "+
		"the tenant's own Envoys return 503 until you start it; the built-in proxy does not need it")
}

func accessWarnings(p *pb.Access, targets Targets) (all []string) {
	if k := p.GetJwt().GetKeys(); k.GetService() != "" {
		all = append(all, missing(k.GetService(), k.GetPort(), targets("", k.GetService()), "tokens are rejected")...)
	}
	if p.GetJwt() != nil && len(p.GetJwt().GetAudiences()) == 0 {
		all = append(all, "jwt has no audiences: tokens issued for other applications are also accepted")
	}
	if x := p.GetExternal(); x.GetService() != "" {
		all = append(all, externalWarnings(x, targets(x.GetNamespace(), x.GetService()))...)
	}
	return all
}

func externalWarnings(x *pb.ExternalAuthorization, t Target) []string {
	without := "requests are rejected"
	if x.GetOnError() == pb.OnError_ON_ERROR_ALLOW {
		without = "requests bypass the service"
	}
	all := missing(x.GetService(), x.GetPort(), t, without)
	if t.Known && cmp.Or(x.GetPath(), x.GetPort()) == "" && t.Protocol != pb.Protocol_PROTOCOL_GRPC && t.Protocol != pb.Protocol_PROTOCOL_HTTP2 {
		all = append(all, fmt.Sprintf("external has no path, so it is called over gRPC, which the service is not defined to use, and %s: run supercluster service put %s --protocol grpc", without, x.GetService()))
	}
	return all
}
