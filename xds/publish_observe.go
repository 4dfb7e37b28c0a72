package xds

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// observedIn returns what a listener logs and traces.
func observedIn(v *registry.View, in registry.NamespaceKey, gateway, listener string) resources.Observed {
	o := resources.Observed{Telemetry: ir.TelemetryOf(v, in, gateway, listener), Tenant: in.Tenant, Source: gateway}
	if g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: gateway}); ok {
		o.Shared, o.Served = len(g.Message.GetServes()) > 0, ir.ServedLogs(g)
		o.Forwarding = ir.ForwardingOf(v, g.Message, listener)
		o.Unmatched = ir.Unmatched(v, in, in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, gateway))
	} else {
		o.Unmatched = ir.Unmatched(v, in)
	}
	return o
}

// listenerName returns the name of the listener of a client without a gateway.
func (c *client) listenerName() string {
	return resources.ListenerName(c.role, c.namespace.Namespace, c.listen.String(), c.hops) + c.listenerSuffix()
}

func (c *client) listenerSuffix() string {
	if c.scope.mayLoad() {
		return resources.OnDemandSuffix
	}
	return ""
}

// ownListener returns the listener of a client without a gateway.
func ownListener(v *registry.View, c *client, proxied bool) (*resources.Resource, error) {
	o := observedIn(v, c.namespace, "", "")
	o.Source, o.ProxyProtocol, o.NameSuffix = string(c.role), proxied, c.listenerSuffix()
	if c.dialect.Builtin && c.role == ir.RoleSidecar {
		return resources.BuiltinSidecarListener(c.namespace.Namespace, c.listen, o)
	}
	if c.dialect.Builtin {
		return resources.BuiltinListener(c.namespace.Namespace, c.listen, c.hops, o)
	}
	return c.dialect.Listener(resources.EnvoyListener(c.role, c.namespace.Namespace, c.listen, c.hops, o))
}

// observe builds the listeners of clients without a gateway for which policies may have changed what they log and trace. Those that come
// out as they were are not sent.
func (p *publisher) observe(ks *kindState, c registry.Changes, d ir.Diff) batch {
	var b batch
	if !c.All && len(c.Targets)+len(d.Clusters)+len(d.Hosts) == 0 && !ks.replanned {
		return b // sidecars can have a listener each, so a change of endpoints must not visit them
	}
	ks.replanned = false
	for _, l := range ks.listeners {
		if proxied := sendsProxyProtocol(p.tenantOf(l.first.namespace.Tenant).mesh, l.first); proxied != l.proxied || c.All || isObserved(c, l.first.namespace, "") {
			l.proxied = proxied
			p.put(&b, resources.Listener)(p.listenerOf(l))
		}
	}
	return b
}

// isObserved reports whether policies changed that may be for the listeners of a gateway, or of Envoys without one.
func isObserved(c registry.Changes, in registry.NamespaceKey, gateway string) bool {
	for t := range c.Targets {
		name, _, _ := strings.Cut(t.Name, "/")
		switch t.Kind {
		case pb.TargetKind_TARGET_KIND_TENANT:
			if t.Tenant == in.Tenant {
				return true
			}
		case pb.TargetKind_TARGET_KIND_NAMESPACE, pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_LISTENER:
			if t.NamespaceKey == in && (t.Kind == pb.TargetKind_TARGET_KIND_NAMESPACE || name == gateway) {
				return true
			}
		}
	}
	return false
}

// listenersTouched reports whether policies changed that may be for the listeners of a gateway, or
// for a service that they forward to.
func listenersTouched(v *registry.View, c registry.Changes, key registry.GatewayKey) bool {
	if g, ok := v.Gateway(key); ok && len(c.Targets) > 0 {
		for _, l := range g.Message.GetListeners() {
			for _, b := range policy.ForwardedServices(l) {
				k := ir.ForwardedService(g.Message, b)
				_, service := c.Targets[k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name)]
				if _, namespace := c.Targets[k.In().Target(pb.TargetKind_TARGET_KIND_NAMESPACE, "")]; service || namespace {
					return true
				}
			}
		}
	}
	return isObserved(c, key.NamespaceKey, key.Name)
}
