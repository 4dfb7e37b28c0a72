package xds

import (
	"fmt"
	"slices"

	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// sidecarWarnings says why a sidecar accepts no calls, and what is wrong with its upstreams.
func (s *session) sidecarWarnings(v *registry.View) (all []string) {
	c := s.client
	if s.own[resources.Listener] == nil {
		return nil
	}
	if text := s.inboundWarning(v); text != "" {
		all = append(all, text)
	}
	if s.outbound != nil {
		all = append(all, s.outbound.status.Load().Warnings...)
	}
	for _, flag := range c.claim.upstreams {
		u := ir.UpstreamOf(c.namespace.Tenant, flag.Cluster)
		if c.isRefused(flag.Cluster) {
			all = append(all, fmt.Sprintf("upstream %s is closed, because the proxy's credential does not cover namespace %q: add an intention there that allows %s/%s",
				flag.Cluster, u.Service.Namespace, c.namespace.Namespace, c.claim.service))
			continue
		}
		for _, text := range u.Warnings(v, c.namespace) {
			all = append(all, "upstream "+flag.Cluster+": "+text)
		}
	}
	return all
}

func (s *session) inboundWarning(v *registry.View) string {
	claim := &s.client.claim
	if claim.instance == "" {
		return ""
	}
	open, rejection := s.inboundListener()
	i, registered := s.client.instance(v)
	instance := fmt.Sprintf("instance %q of service %q", claim.instance, claim.service)
	switch {
	case !registered && open && serves(v, s.client):
	case !registered:
		return instance + " is not registered, so no proxy calls this sidecar: register it with --sidecar-port"
	case i.Instance.GetSidecarPort() == 0:
		return instance + " has no sidecar port, so calls bypass this sidecar: register it with --sidecar-port"
	case !open:
		return "the sidecar port of " + instance + " is closed, because its configuration is invalid: see the server's log"
	case isBindFailure(rejection):
		return fmt.Sprintf("the sidecar cannot bind port %d of %s: free the port, or set --sidecar-bind if %s is not an address of the sidecar's host",
			i.Instance.GetSidecarPort(), instance, i.Addr)
	}
	return ""
}

// inboundListener reports whether a sidecar has an inbound listener, and why it rejects that, if it does.
func (s *session) inboundListener() (exists bool, rejection string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	own, sub := s.own[resources.Listener].members, &s.subscriptions[resources.Listener]
	at := slices.IndexFunc(own, func(e *entry) bool { return sidecar.IsInbound(e.name) && !sidecar.IsRedirected(e.name) })
	if at >= 0 && sub.rejects(own[at]) {
		rejection = sub.rejected[own[at]].text
	}
	return at >= 0, rejection
}

// eachSidecarShaper visits the records that shape a resource that only a sidecar has. It returns false for
// any other resource.
func (p piece) eachSidecarShaper(s *subscriber, shapers *ir.Shapers, visit func(registry.Ref)) bool {
	if s.own[resources.Listener] == nil {
		return false
	}
	if cluster, is := sidecar.UpstreamCluster(p.entry.name); is && p.typ == resources.Listener {
		shapers.Upstream(cluster, visit)
		return true
	}
	if p.typ == resources.Secret || !sidecar.IsInbound(p.entry.name) {
		return false
	}
	for _, k := range shapers.ServedBy(s.client.namespace.Service(s.client.claim.service), s.client.claim.instance) {
		shapers.Inbound(k, visit)
	}
	return true
}
