package ir

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/merging"
)

// The owner is the namespace of a service that a route of another namespace leads to. Its policies
// depend only on each other and on those for the tenant.

// OfOwner reports whether a policy belongs to the owner. Those for the tenant do not.
func (p Policies) OfOwner(policy registry.TrafficPolicy) bool {
	t := registry.TargetOf(policy)
	return t.NamespaceKey == p.Owner && t.Kind != pb.TargetKind_TARGET_KIND_TENANT
}

// OwnerTrusts reports whether the owner's policies may use the identity that a policy verifies.
func (p Policies) OwnerTrusts(level *pb.Access) bool {
	return merging.Trusts(p.Owner, registry.TargetOf(level))
}

// ownersWAF returns the waf policy for ownersTargets. A gateway of another tenant that has a waf
// policy still chooses the service and the rule sets, because its own tenant runs the firewall.
func (m *Mesh) ownersWAF(v *registry.View, targets []registry.TargetKey) *pb.Waf {
	p := m.firewall(v, ownersTargets(targets))
	at := slices.IndexFunc(targets, func(t registry.TargetKey) bool { return t.Tenant != targets[0].Tenant })
	if p == nil || at < 0 {
		return p
	}
	if shared := m.firewall(v, targets[at:at+1]); shared != nil {
		p = proto.CloneOf(p)
		p.Service, p.RuleSets = shared.GetService(), shared.GetRuleSets()
	}
	return p
}

// attributed is routed for proxies. If the most specific waf policy is the owner's, the merged
// policy gets its namespace and name, so that the owner sees the firewall's events.
func (m *Mesh) attributed(v *registry.View, targets []registry.TargetKey) Policies {
	p, at := m.routed(v, targets), foreignService(targets)
	if p.WAF == nil || at < 0 {
		return p
	}
	owner := targets[at].NamespaceKey
	for _, t := range slices.Backward(guardTargets(targets)) {
		last, ok := v.TrafficPolicyFor(record.KindWAF, t)
		if !ok {
			continue
		}
		if t == targets[at] || t == namespaceTarget(owner) {
			p.WAF = proto.CloneOf(p.WAF)
			p.WAF.Tenant, p.WAF.Namespace, p.WAF.Name = owner.Tenant, owner.Namespace, last.Policy.GetName()
		}
		break
	}
	return p
}

// unloadedSets returns a gap if the owner's firewall replaces rule sets that the policies for a
// route and its namespace name. route describes the route.
func unloadedSets(v *registry.View, targets []registry.TargetKey, route string, from registry.NamespaceKey) []gap {
	p, ok := v.TrafficPolicyFor(record.KindWAF, namespaceTarget(targets[foreignService(targets)].NamespaceKey))
	if !ok {
		return nil
	}
	at, last := &Mesh{}, targets[len(targets)-1]
	named := at.firewall(v, []registry.TargetKey{namespaceTarget(last.NamespaceKey), last}).GetRuleSets()
	sets := merging.Without(named, at.routed(v, targets).WAF.GetRuleSets(), func(a, b string) bool { return a == b })
	if len(sets) == 0 {
		return nil
	}
	return []gap{{p, fmt.Sprintf("the rule sets %q are not loaded for %s, because %s selects the rule sets for its services: add them to that policy",
		sets, route, Described(p, from))}}
}

// identityGaps returns the owners' access policies whose rules ask for an identity that no policy
// which they trust has verified.
func identityGaps(v *registry.View, r *pb.Route, from registry.NamespaceKey) (all []gap) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	for _, targets := range destinations(in, r, nil) {
		if foreignService(targets) < 0 {
			continue
		}
		var claims, consumers bool
		for _, t := range ownersTargets(targets) {
			p, ok := v.TrafficPolicyFor(record.KindAccess, t)
			if !ok {
				continue
			}
			level := p.Policy.(*pb.Access)
			claims, consumers = claims || policy.TakesClaims(level), consumers || policy.TakesConsumers(level)
			if what := unverified(level, claims, consumers); what != "" && t.Kind != pb.TargetKind_TARGET_KIND_TENANT {
				all = append(all, gap{p, fmt.Sprintf("on route %q%s, the rules of %s that require %s never match, because credentials verified by other namespaces "+
					"are not trusted: add credentials to that policy, or to a policy for its namespace or the tenant", r.GetName(), inOther(in, from), Described(p, from), what)})
			}
		}
	}
	return all
}

// unverified names what the rules of a policy ask for beyond what is verified; empty if nothing.
func unverified(level *pb.Access, claims, consumers bool) string {
	var all []string
	if !claims && slices.ContainsFunc(level.GetAllow(), func(r *pb.AccessRule) bool { return len(r.GetClaims()) > 0 }) {
		all = append(all, "claims")
	}
	if !consumers && slices.ContainsFunc(level.GetAllow(), func(r *pb.AccessRule) bool { return len(r.GetConsumers())+len(r.GetPlans()) > 0 }) {
		all = append(all, "consumers or plans")
	}
	return strings.Join(all, ", ")
}
