package xds

import (
	"slices"

	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// accessOf returns ir.InboundAccessOf, which all sidecars of a service share until the next step.
func (all *sidecars) accessOf(v *registry.View, k registry.ServiceKey) (ir.InboundAccess, bool) {
	a, ok := all.access[k]
	if !ok {
		if a, ok = ir.InboundAccessOf(v, k); ok {
			all.access[k] = a
		}
	}
	return a, ok
}

// forgedOf returns the services of a sidecar that have an ir.ClientForger, which is also kept until the next step.
func (all *sidecars) forgedOf(v *registry.View, in *inbound) []registry.ServiceKey {
	served := []registry.ServiceKey{in.service}
	for _, b := range in.borrowers {
		served = append(served, b.service.Key)
	}
	return slices.DeleteFunc(served, func(k registry.ServiceKey) bool {
		if _, known := all.forged[k]; !known {
			all.forged[k] = ir.ClientForger(v, k) != ""
		}
		return !all.forged[k]
	})
}

// readAccess reads the access policies of the services that a sidecar serves, and reports whether they have changed.
func (p *publisher) readAccess(all *sidecars, in *inbound) (changed bool) {
	var now []sidecar.Access
	// A sidecar that serves nothing yet may be about to be registered, and until then guards all its ports.
	if a, ok := all.accessOf(p.view, in.service); ok && (in.record != nil || len(in.borrowers) == 0) {
		own := slices.DeleteFunc(slices.Clone(in.ports), func(number uint16) bool { return slices.Contains(in.otherPorts, number) })
		if len(own) > 0 || len(in.otherPorts) == 0 {
			now = append(now, sidecar.Access{InboundAccess: a, Service: in.service, Ports: own})
		}
		if len(in.otherPorts) > 0 {
			now = append(now, sidecar.Access{InboundAccess: a.ClientsOnly(), Service: in.service, Ports: in.otherPorts})
		}
	}
	for _, b := range in.borrowers {
		if a, ok := all.accessOf(p.view, b.service.Key); ok {
			now = append(now, sidecar.Access{InboundAccess: a, Service: b.service.Key, Ports: registry.PortNumbers(b.service, b.instance)})
		}
	}
	if len(now) > 0 {
		forged := all.forgedOf(p.view, in)
		for n := range now {
			now[n].Forged = forged
		}
	}
	changed, in.access = !slices.EqualFunc(in.access, now, sidecar.Access.Same), now
	if len(now) > 0 {
		all.guarded[in] = struct{}{}
	} else {
		delete(all.guarded, in)
	}
	return changed
}

// shareClusters gives the sidecars of an instance the clusters that its access policies call, and takes away those that
// neither they nor an upstream need. A cluster that appears later requires another call.
func (in *inbound) shareClusters(b *batch) {
	var clusters []string
	for _, a := range in.access {
		clusters = append(clusters, a.Clusters()...)
	}
	for own, c := range in.clients {
		for _, name := range slices.Concat(in.called, clusters) {
			isUpstream := slices.ContainsFunc(c.claim.upstreams, func(u resources.Upstream) bool { return u.Cluster == name })
			if needed := slices.Contains(clusters, name); needed || !isUpstream {
				b.members = append(b.members, membership{resources.Cluster, own[resources.Cluster], envoyconf.EnvoyName(name), needed})
			}
		}
	}
	in.called = clusters
}

// stepInboundAccess follows the gateways that access policies exempt, what can forge their clients, and the clusters that they call.
func (p *publisher) stepInboundAccess(b *batch, all *sidecars, c registry.Changes, d ir.Diff) {
	exposed := len(c.Routes)+len(c.Gateways)+len(c.Targets) > 0
	if !exposed && len(d.Clusters) == 0 {
		return
	}
	for in := range all.guarded {
		if exposed && p.readAccess(all, in) {
			s := all.services[in.service]
			if s.guards == nil {
				p.readPolicy(s, in.service)
			}
			p.buildInbound(b, in, s, all)
			s.trim()
		} else if slices.ContainsFunc(in.called, func(name string) bool { return slices.Contains(d.Clusters, name) }) {
			in.shareClusters(b)
		}
	}
}
