package native

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/xds/ir"
)

// peersPlacements is a Federation that knows which namespaces its peers have federated.
type peersPlacements interface {
	PeersFederating(tenant uint32, namespace string) ([]string, error)
}

// exported finds the access, waf, limit and mesh policies and the intentions of a tenant that do not
// reach a region in which their targets are served.
type exported struct {
	view      *registry.View
	fed       Federation
	tenant    string
	id        uint32
	federated []string // its namespaces, sorted
	err       error
}

func (api *API) exportsOf(v *registry.View, tenant string) *exported {
	x := &exported{view: v, fed: api.cfg.Federation, tenant: tenant}
	x.id, _, _ = v.NamespaceIDs(tenant, registry.DefaultNamespace)
	all, err := x.fed.Placements(func(id uint32) string {
		name, _ := v.TenantName(id)
		return name
	})
	for _, p := range all {
		if p.GetTenant() == tenant {
			x.federated = append(x.federated, p.GetNamespace())
		}
	}
	slices.Sort(x.federated)
	x.federated, x.err = slices.Compact(x.federated), err
	return x
}

// said returns some warnings, and says if there may be more.
func (x *exported) said(all []string) []string {
	if x.err != nil {
		all = append(all, fmt.Sprintf("cannot determine whether the policies reach other regions: %v", x.err))
	}
	return ir.Bounded(all)
}

// regionWarnings says which guards are missing in other regions, for a record that is the policy
// itself or takes its target there.
func (api *API) regionWarnings(v *registry.View, answer *pb.Resource) []string {
	ref, err := registry.ResourceRef(answer)
	if api.cfg.Federation == nil || err != nil {
		return nil
	}
	if answer.GetPlacement() != nil {
		x := api.exportsOf(v, ref.Tenant)
		return x.said(append(x.ofPlacement(ref.Namespace), x.beforeIntentions(ref.Namespace, answer.GetPlacement().GetHome())...))
	}
	if isInbound(ref.Kind) {
		x, all := api.exportsOf(v, ref.Tenant), []string(nil)
		if m, ok := registry.ResourceRecord(answer).(registry.TrafficPolicy); ok && m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_TENANT {
			all = x.withoutTenants(x.tenantInbound(), x.federated...)
		}
		return x.said(append(all, x.notEnforced(ref.Namespace, ref.Name)...))
	}
	switch m := registry.ResourceRecord(answer).(type) {
	case *pb.Secret:
		return api.cfg.Replicas.Warnings(v, m)
	case *pb.Service:
		if api.hasLocalBackends(v, m) {
			return []string{registry.TakeoverWarning}
		}
	case *pb.Route, *pb.Gateway:
		if guards := ir.Guards(v, registry.ForTenant(ref.Tenant)); len(guards) > 0 && ref.Namespace != registry.DefaultNamespace {
			x := api.exportsOf(v, ref.Tenant)
			return x.said(x.withoutTenants(guards, ref.Namespace))
		}
	case registry.TrafficPolicy:
		if p, ok := ir.ViewOf(v.WithCandidates(v.RunningRollouts()...), m); ok && restricts(p.Kind) {
			x, guards := api.exportsOf(v, ref.Tenant), []*registry.PolicyView{p}
			if p.Target.Kind != pb.TargetKind_TARGET_KIND_TENANT {
				return x.said(x.notSent(guards))
			}
			return x.said(append(x.withoutTenants(guards, x.federated...), x.notSent(guards)...))
		}
	}
	return nil
}

func (x *exported) federates(namespace string) bool { return slices.Contains(x.federated, namespace) }

func (x *exported) peersFederating(namespace string) []string {
	known, ok := x.fed.(peersPlacements)
	if !ok {
		return nil
	}
	regions, err := known.PeersFederating(x.id, namespace)
	if err != nil {
		x.err = err
	}
	return regions
}

// restricts reports whether a region that lacks a policy of a kind lets more requests through.
func restricts(kind record.Kind) bool { return ir.IsGuard(kind) || kind == record.KindFailover }

func isInbound(kind record.Kind) bool { return registry.KindOf(kind).Inbound != nil }

// withoutTenants says where some namespaces are served without the policies for the whole tenant,
// which travel with the namespace `default`.
func (x *exported) withoutTenants(guards []*registry.PolicyView, namespaces ...string) (all []string) {
	for _, ns := range namespaces {
		if ns == registry.DefaultNamespace || !x.federates(ns) {
			continue
		}
		for _, p := range guards {
			name := ir.Described(p, p.Target.NamespaceKey)
			if !x.federates(registry.DefaultNamespace) {
				all = append(all, fmt.Sprintf("tenant-wide %s applies only in region %q because namespace \"default\" is not federated, so other regions serve namespace %q without it: "+
					"federate \"default\", or write the policy in each region", name, x.view.Region(), ns))
				continue
			}
			have := x.peersFederating(registry.DefaultNamespace)
			for _, region := range x.peersFederating(ns) {
				if !slices.Contains(have, region) {
					all = append(all, fmt.Sprintf("region %q serves namespace %q without the tenant-wide %s: federate namespace \"default\" there too", region, ns, name))
				}
			}
		}
	}
	return all
}

// ofPlacement returns the warnings for a namespace that has been federated.
func (x *exported) ofPlacement(namespace string) []string {
	guards, served := ir.Guards(x.view, registry.ForTenant(x.tenant)), []string{namespace}
	guards = slices.AppendSeq(guards, x.view.TrafficPoliciesFor(record.KindFailover, registry.ForTenant(x.tenant)))
	if namespace == registry.DefaultNamespace {
		served = x.federated
	}
	all := slices.Concat(x.withoutTenants(append(guards, x.tenantInbound()...), served...), x.notSent(x.guardsIn(namespace)), x.notEnforced(namespace, ""))
	if !x.federates(registry.DefaultNamespace) {
		for _, region := range x.peersFederating(registry.DefaultNamespace) {
			all = append(all, fmt.Sprintf("the tenant-wide policies of region %q do not apply to namespace %q here: federate namespace \"default\" too", region, namespace))
		}
	}
	return all
}

func (x *exported) guardsIn(namespaces ...string) (all []*registry.PolicyView) {
	for _, ns := range namespaces {
		for _, kind := range slices.DeleteFunc(registry.TrafficKinds(), func(k record.Kind) bool { return !restricts(k) }) {
			all = slices.AppendSeq(all, x.view.TrafficPolicies(kind, x.tenant, ns))
		}
		all = append(all, x.inbound(ns, "")...)
	}
	return all
}

// notSent says which peers get the target of a policy by some channel, but not the policy.
func (x *exported) notSent(guards []*registry.PolicyView) (all []string) {
	guards = slices.DeleteFunc(slices.Clone(guards), func(p *registry.PolicyView) bool { return p.Origin != nil || !x.federates(p.Target.Namespace) })
	if len(guards) == 0 {
		return nil
	}
	channels, err := x.fed.ChannelList()
	if err != nil {
		x.err = err
	}
	for region := range x.view.Regions() {
		if region.IsLocal() {
			continue
		}
		to := offerTo(region.Name, channels)
		for _, p := range guards {
			if !to.has(p.Kind, p.Target.Namespace, p.Policy.GetName()) && to.hasTarget(p.Target, x.federated) {
				all = append(all, fmt.Sprintf("no channel sends %s of namespace %q to region %q, although that region receives the policy's target: select %s in a channel of class config for that region",
					ir.Described(p, p.Target.NamespaceKey), p.Target.Namespace, region.Name, p.Kind.Name()))
			}
		}
	}
	return all
}

// inbound returns the records of a namespace that destinations enforce, or those of one name. Mesh policies come first.
func (x *exported) inbound(namespace, name string) (all []*registry.PolicyView) {
	for _, kind := range slices.Backward(registry.InboundKinds()) {
		all = append(all, registry.KindOf(kind).Inbound.Policies(x.view, registry.NamespaceOf(x.tenant, namespace), name)...)
	}
	return all
}

// tenantInbound returns those for the whole tenant.
func (x *exported) tenantInbound() []*registry.PolicyView {
	return slices.DeleteFunc(x.inbound(registry.DefaultNamespace, ""), func(p *registry.PolicyView) bool { return p.Target != registry.ForTenant(x.tenant) })
}

// notEnforced says which peers serve a namespace without its intentions and mesh policies, or without
// those of one name. The destination enforces them, so it does not matter what else a peer receives.
func (x *exported) notEnforced(namespace, name string) (all []string) {
	if !x.federates(namespace) {
		return nil
	}
	channels, err := x.fed.ChannelList()
	if err != nil {
		x.err = err
	}
	for _, region := range x.peersFederating(namespace) {
		to := offerTo(region, channels)
		for _, p := range x.inbound(namespace, name) {
			if kind, found := p.Kind, p.Policy.GetName(); p.Origin == nil && !to.has(kind, namespace, found) {
				all = append(all, fmt.Sprintf("no channel sends %s %q of namespace %q to region %q, so its sidecars do not enforce it: select %s in a channel of class config for that region",
					kind.Name(), found, namespace, region, kind.Name()))
			}
		}
	}
	return all
}

// withoutNodes says which peers receive instances of a namespace, but not the health of its catalog nodes.
func (x *exported) withoutNodes(namespace string) (all []string) {
	const nodes = consulname.NodeService + "/"
	kinds := []record.Kind{record.KindInstance, record.KindCheck, record.KindCheckStatus}
	s, ok := x.view.Service(registry.ServiceOf(x.tenant, namespace, consulname.NodeService))
	if !ok || !s.HoldsNodes() || len(s.Local()) == 0 {
		return nil
	}
	channels, err := x.fed.ChannelList()
	if err != nil {
		x.err = err
	}
	for _, region := range x.peersFederating(namespace) {
		to := offerTo(region, channels)
		lacks := func(kind record.Kind) bool { return !to.has(kind, namespace, nodes) }
		if to.has(record.KindInstance, namespace, "") && slices.ContainsFunc(kinds, lacks) {
			all = append(all, fmt.Sprintf("no channel sends the catalog nodes of namespace %q to region %q, so it keeps using the instances "+
				"of a failed node: add --select :%s to a channel of class endpoints for that region", namespace, region, nodes))
		}
	}
	return all
}

// beforeIntentions warns if a namespace with instances in the mesh gets its intentions from another
// region. They travel in another channel than the instances, and may arrive after the first calls.
func (x *exported) beforeIntentions(namespace, home string) []string {
	r, ok := x.view.HomeNamed(home)
	if !ok || r.IsLocal() || !anyInMesh(x.view.Services(x.tenant, namespace)) {
		return nil
	}
	return []string{fmt.Sprintf("the sidecars of namespace %q enforce the intentions of region %q only after this region has imported them, and may receive calls from other regions before that: "+
		"check that `supercluster federation lag` shows \"following\"", namespace, r.Name)}
}

// anyInMesh reports whether some services have a local instance in the mesh.
func anyInMesh(services iter.Seq[*registry.ServiceView]) bool {
	for s := range services {
		if slices.ContainsFunc(s.Local(), func(i *registry.InstanceView) bool {
			return i.Instance.GetSidecarPort() != 0 || i.Instance.GetProxyless()
		}) {
			return true
		}
	}
	return false
}

// meshImportWarnings says if a selector hides the intentions and mesh policies of a region from the
// sidecars of this one.
func meshImportWarnings(v *registry.View, region string, selector []*pb.Term) []string {
	var hidden []string
	for t := range v.Tenants() {
		for ns := range v.Namespaces(t.GetName()) {
			for _, kind := range registry.InboundKinds() {
				shown := takesAll(selector, kind, ns.GetName()) && (!registry.IsTrafficKind(kind) || takesAll(selector, kind, registry.DefaultNamespace))
				if len(selector) > 0 && !shown && !slices.Contains(hidden, kind.Name()) && anyInMesh(v.Services(t.GetName(), ns.GetName())) {
					hidden = append(hidden, kind.Name())
				}
			}
		}
	}
	if len(hidden) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("sidecars in this region do not enforce the records of region %q that the selector omits: also select %s", region, strings.Join(hidden, ", "))}
}

// takesAll reports whether a selector has all records of a kind in a namespace.
func takesAll(selector []*pb.Term, kind record.Kind, namespace string) bool {
	return slices.ContainsFunc(selector, func(t *pb.Term) bool { return takesKind(t, kind, namespace) && t.GetName() == "" && !t.GetExact() })
}

// offer is the channels of this region that a peer may have.
type offer []*pb.Channel

func offerTo(region string, all []*pb.ChannelStatus) (o offer) {
	for _, s := range all {
		if audience := s.GetChannel().GetAudience(); s.GetOwn() && (len(audience) == 0 || slices.Contains(audience, region)) {
			o = append(o, s.GetChannel())
		}
	}
	return o
}

// has reports whether a record is offered; without a name, whether any of its kind may be.
func (o offer) has(kind record.Kind, namespace, name string) bool {
	return slices.ContainsFunc(o, func(c *pb.Channel) bool {
		return c.GetClass() == kind.Row().Class.Name() && (len(c.GetSelector()) == 0 || slices.ContainsFunc(c.GetSelector(), func(t *pb.Term) bool {
			return takesKind(t, kind, namespace) && (name == "" || name == t.GetName() || !t.GetExact() && strings.HasPrefix(name, t.GetName()))
		}))
	})
}

func takesKind(t *pb.Term, kind record.Kind, namespace string) bool {
	return (t.GetNamespace() == "" || t.GetNamespace() == namespace) && (t.GetKind() == "" || record.KindNamed(t.GetKind()) == kind)
}

// hasTarget reports whether records are offered by which proxies reach a target.
func (o offer) hasTarget(t registry.TargetKey, federated []string) bool {
	reached := func(namespace string) bool {
		return o.has(record.KindRoute, namespace, "") || o.has(record.KindInstance, namespace, "")
	}
	switch t.Kind {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		return o.has(record.KindRoute, t.Namespace, t.Name)
	case pb.TargetKind_TARGET_KIND_GATEWAY:
		return o.has(record.KindGateway, t.Namespace, t.Name)
	case pb.TargetKind_TARGET_KIND_TENANT:
		return slices.ContainsFunc(federated, reached)
	default:
		return reached(t.Namespace)
	}
}

// channelWarnings says which guards of all tenants the channels leave out.
func (api *API) channelWarnings() (all []string) {
	v := api.cfg.Views.View()
	for t := range v.Tenants() {
		x := api.exportsOf(v, t.GetName())
		missing := x.notSent(x.guardsIn(x.federated...))
		for _, ns := range x.federated {
			missing = slices.Concat(missing, x.notEnforced(ns, ""), x.withoutNodes(ns))
		}
		all = append(all, x.said(missing)...)
	}
	return ir.Bounded(all)
}

// importWarnings says if a selector shows routes or instances of a region without the guards that
// it has for them, or may get later.
func importWarnings(region string, selector []*pb.Term) []string {
	var hidden []string
	for _, t := range selector {
		ns := t.GetNamespace()
		if !takesKind(t, record.KindRoute, ns) && !takesKind(t, record.KindGateway, ns) && !takesKind(t, record.KindInstance, ns) {
			continue
		}
		for _, kind := range registry.TrafficKinds() {
			whole := takesAll(selector, kind, ns) && takesAll(selector, kind, registry.DefaultNamespace)
			if restricts(kind) && !whole && !slices.Contains(hidden, kind.Name()) {
				hidden = append(hidden, kind.Name())
			}
		}
	}
	if len(hidden) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("proxies in this region serve the routes and instances of region %q without the policies that the selector omits: also select %s",
		region, strings.Join(hidden, ", "))}
}
