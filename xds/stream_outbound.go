package xds

import (
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/internal/outbound"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// checkOutbound rejects a transparent sidecar that cannot select virtual hosts by address.
func (c *client) checkOutbound(delta bool) error {
	switch field := claimField(resources.MetadataTransparent); {
	case !c.claim.transparent:
	case c.listen.IsValid():
		return fault.Field(field, "cannot be combined with %s", resources.MetadataListen)
	case !delta || !c.separateHosts || !c.dialect.Supported():
		return fault.Field(field, "requires Envoy 1.%d or later, and the delta protocol", resources.OldestEnvoy)
	}
	return nil
}

func isOutboundListener(e *entry) bool { return outbound.IsListener(e.name) }

// outboundGate delays the outbound listener of a transparent sidecar until that has the clusters and hosts of
// new addresses. Calls to such an address pass through before, and must not fail in between.
type outboundGate struct {
	// end is when the current wait times out, or zero.
	end time.Time
}

// due reports whether changed listeners may be sent now. Otherwise it returns when they will be at the latest.
func (g *outboundGate) due(listeners *subscription, now time.Time) (bool, time.Time) {
	s := listeners.owner
	behind := func(t resources.Type) bool {
		sub := &s.subscriptions[t]
		return sub.requested && (sub.pending || sub.upserts())
	}
	changed := listeners.sendAll || slices.ContainsFunc(listeners.dirty.list, isOutboundListener)
	if changed && (behind(resources.Cluster) || behind(resources.VirtualHost)) {
		if g.end.IsZero() {
			g.end = now.Add(s.limits.Gate)
		}
		if now.Before(g.end) {
			return false, g.end
		}
	}
	g.end = time.Time{}
	return true, time.Time{}
}

// eachOutboundShaper visits the policies that shape the TCP chains of an outbound listener.
func (s *subscriber) eachOutboundShaper(shapers *ir.Shapers, visit func(registry.Ref)) {
	shapers.Outbound(s.client.namespace.Service(s.client.claim.service), visit)
	for _, cluster := range s.outbound.status.Load().Forwarded {
		shapers.Upstream(cluster, visit)
	}
}
