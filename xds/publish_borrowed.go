package xds

import (
	"slices"

	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/ir"
	"supercluster/xds/sidecar"
)

// A sidecar also serves the instances of other services that have its ID, and name its service as their identity.

// borrower is such an instance.
type borrower struct {
	service  *registry.ServiceView
	instance *registry.InstanceView
}

// same reports whether two versions give the same resources.
func (b borrower) same(o borrower) bool {
	return b.instance.Instance == o.instance.Instance && b.service.Definition == o.service.Definition &&
		slices.Equal(b.service.Ports(), o.service.Ports())
}

// readBorrowers reads the instances of some services of the namespace again, and reports whether the resources of
// the sidecar may have changed.
func (in *inbound) readBorrowers(v *registry.View, mesh *ir.Mesh, keys []registry.ServiceKey) bool {
	before := in.borrowers
	now := slices.DeleteFunc(slices.Clone(before), func(b borrower) bool { return slices.Contains(keys, b.service.Key) })
	for _, k := range keys {
		if s, ok := v.Service(k); ok && s.Mesh.Borrowed > 0 {
			if i, _, ok := mesh.OwnInstance(s, in.key.id); ok && i.Instance.GetIdentity() == in.service.Name {
				now = append(now, borrower{s, i})
			}
		}
	}
	slices.SortFunc(now, func(a, b borrower) int { return a.service.Key.Compare(b.service.Key) })
	in.borrowers = now
	return !slices.EqualFunc(before, now, borrower.same)
}

// touchedLenders returns the sidecars' services that a change of other services may concern, each with those services.
func (p *publisher) touchedLenders(
	ks *kindState, c registry.Changes, keys []registry.ServiceKey,
) map[registry.ServiceKey][]registry.ServiceKey {
	touched := map[registry.ServiceKey][]registry.ServiceKey{}
	if c.All || c.Tenancy {
		byNamespace := map[registry.NamespaceKey][]registry.ServiceKey{}
		for k, s := range ks.sidecars.services {
			if _, known := byNamespace[k.In()]; !known {
				byNamespace[k.In()] = registry.BorrowingIn(p.view, k.In())
			}
			touched[k] = slices.Clone(byNamespace[k.In()])
			for _, in := range s.inbound {
				for _, b := range in.borrowers {
					if !slices.Contains(touched[k], b.service.Key) {
						touched[k] = append(touched[k], b.service.Key)
					}
				}
			}
		}
		return touched
	}
	for _, k := range keys {
		names := ks.sidecars.lenders[k]
		if s, ok := p.view.Service(k); ok {
			names = slices.Concat(names, registry.OtherIdentities(s))
		}
		delete(ks.sidecars.lenders, k) // stepSidecars notes those that remain
		for _, name := range names {
			if lender := k.In().Service(name); !slices.Contains(touched[lender], k) {
				touched[lender] = append(touched[lender], k)
			}
		}
	}
	return touched
}

// noteLender records that the borrowers of a sidecar depend on its service, so that their removal finds it.
func (s *sidecars) noteLender(lender registry.ServiceKey, in *inbound) {
	for _, b := range in.borrowers {
		if k := b.service.Key; !slices.Contains(s.lenders[k], lender.Name) {
			s.lenders[k] = append(s.lenders[k], lender.Name)
		}
	}
}

// borrowersTargeted reports whether the policy of a service that the sidecar also serves may have changed.
func (in *inbound) borrowersTargeted(c registry.Changes) bool {
	return slices.ContainsFunc(in.borrowers, func(b borrower) bool { return targeted(c, b.service.Key) })
}

// withBorrowers returns the policy of a sidecar with borrowers, what it accepts on its sidecar port, and by redirection.
func (p *publisher) withBorrowers(in *inbound, own intention.Policy) (intention.Policy, *sidecar.Instance, *sidecar.Redirected) {
	var (
		instances  []*registry.InstanceView
		others     []*sidecar.Instance
		redirected *sidecar.Redirected
	)
	if in.redirected != nil {
		redirected = new(*in.redirected)
		redirected.Shared = true
	}
	for _, b := range in.borrowers {
		instances = append(instances, b.instance)
		if other := instanceOf(b.service, b.instance, in.key, uint16(b.instance.Instance.GetSidecarPort())); other != nil {
			if in.instance == nil && registry.IsDefaultService(b.service, b.instance) && (len(others) == 0 || !others[0].Default) {
				other.Default, others = true, slices.Insert(others, 0, other)
			} else {
				others = append(others, other)
			}
		}
		if redirected != nil {
			var declared sidecar.Redirected
			declarePorts(&declared, b.service, b.instance)
			redirected.Ports, redirected.Private = slices.Concat(redirected.Ports, declared.Ports), redirected.Private || declared.Private
		}
	}
	instance := in.instance
	if instance == nil && len(others) > 0 {
		first := others[0]
		instance = &sidecar.Instance{
			Service: in.service, ID: first.ID, Variant: first.Variant, Listen: first.Listen, Transparent: first.Transparent,
		}
	}
	if instance != nil {
		instance = new(*instance)
		instance.Others = others
	}
	return intention.ForSidecar(p.view, p.trust, own, instances), instance, redirected
}

// serves reports whether a sidecar serves an instance of another service than the one that it runs as.
func serves(v *registry.View, c *client) bool {
	return len(registry.ServedBy(v, registry.BorrowingIn(v, c.namespace), c.namespace.Service(c.claim.service), c.claim.instance)) > 1
}
