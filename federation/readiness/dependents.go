package readiness

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/policy"
)

// presence has the aliases of the regions with instances of a service, and whether one of those can serve.
type presence map[uint32]bool

// presenceOf returns nothing for the services that exist only to run their own region.
func presenceOf(v *registry.View, s *registry.ServiceView) presence {
	if s.HoldsNodes() || s.Key.Name == plan.MeshGatewayService || s.Key.Name == policy.AuthService {
		return nil
	}
	p := presence{}
	for _, in := range s.Instances {
		healthy := in.Health == pb.Health_HEALTH_PASSING || in.Health == pb.Health_HEALTH_WARNING
		p[in.Key.Scope] = p[in.Key.Scope] || healthy && !in.Instance.GetDraining()
	}
	for _, summary := range v.Summaries(s.Key) {
		if _, imported := p[summary.Alias]; imported {
			continue
		}
		for _, zone := range summary.Capacity.GetZones() {
			if zone.GetInstances() > 0 {
				p[summary.Alias] = p[summary.Alias] || zone.GetServing() > 0
			}
		}
	}
	return p
}

// needs reports whether the service runs in a region, and can serve in no other.
func (p presence) needs(alias uint32) bool { return p.needsUnder(plan.Failover{}, alias) }

// needsUnder is needs for the regions that some callers may use.
func (p presence) needsUnder(rules plan.Failover, alias uint32) bool {
	for other, serves := range p {
		if serves && other != alias && rules.Allows(other) {
			return false
		}
	}
	_, runs := p[alias]
	return runs && rules.Allows(alias)
}

// Dependents returns the services and routes that stop working without this region. It names those that mayName selects.
func Dependents(v *registry.View, mayName func(registry.Ref) bool) (all []*pb.RecordCount) {
	for _, in := range (inventory{view: v, covers: func(uint32) bool { return true }}).namespaces() {
		byReason := map[string]*pb.RecordCount{}
		add := func(kind record.Kind, name, reason string) {
			if reason == "" {
				return
			}
			n := byReason[reason]
			if n == nil {
				n = &pb.RecordCount{Tenant: in.Tenant, Namespace: in.Namespace, Kind: kind.Name(), Reason: reason}
				byReason[reason], all = n, append(all, n)
			}
			n.Count++
			if len(n.Names) < maxNames && mayName(registry.Ref{NamespaceKey: in, Kind: kind, Name: name}) {
				n.Names = append(n.Names, name)
			}
		}
		for s := range v.KnownServices(in.Tenant, in.Namespace) {
			add(record.KindService, s.Key.Name, serviceReason(v, s))
		}
		for r := range v.Routes(in.Tenant, in.Namespace) {
			add(record.KindRoute, r.Route.GetName(), routeReason(v, r.Route))
		}
	}
	return all
}

// serviceReason returns why a service depends on this region, or "".
func serviceReason(v *registry.View, s *registry.ServiceView) string {
	p := presenceOf(v, s)
	switch {
	case p == nil, len(s.Local()) == 0:
		return ""
	case len(p) == 1:
		return "no instance in another region"
	case p.needs(record.ScopeRegion):
		return "no healthy instance in another region"
	}
	for caller := range v.Regions() {
		if !caller.IsLocal() && p.needsUnder(plan.FailoverOf(v, s.Key, caller.Name), record.ScopeRegion) {
			return "a failover policy leaves the callers in " + caller.Name + " no healthy instance"
		}
	}
	others := s.Instances[len(s.Local()):]
	for _, port := range s.Ports() {
		has := func(in *registry.InstanceView) bool {
			_, ok := s.Port(in, port)
			return ok
		}
		if len(others) > 0 && slices.ContainsFunc(s.Local(), has) && !slices.ContainsFunc(others, has) {
			return "no instance in another region has the " + cmp.Or(port, "default") + " port"
		}
	}
	return ""
}

// routeReason returns why a route depends on this region, or "".
func routeReason(v *registry.View, route *pb.Route) string {
	for _, b := range route.GetBackends() {
		if r, ok := v.RegionNamed(b.GetRegion()); ok && b.GetRegion() != "" && r.IsLocal() && policy.WeightOf(b) > 0 {
			return "a backend names the region"
		}
	}
	return ""
}
