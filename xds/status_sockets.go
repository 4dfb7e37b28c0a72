package xds

import (
	"fmt"
	"slices"

	"supercluster/registry"
	"supercluster/xds/resources"
)

// socketWarnings names the Unix sockets that a proxy does not use.
func (s *session) socketWarnings(v *registry.View) (all []string) {
	if s.client.kind().grpc() {
		return nil
	}
	if g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: s.client.namespace, Name: s.client.gateway}); ok {
		for _, l := range g.Message.GetListeners() {
			if !s.client.dialect.Opens(l) {
				all = append(all, fmt.Sprintf("listener %q is closed, because %s is not in a directory that the proxy allows with --allow-path", l.GetName(), l.GetAddress()))
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for _, e := range s.covered(resources.Cluster) {
		if e.exists && e.res.missing&resources.MissingSockets != 0 {
			all = append(all, fmt.Sprintf("cluster %s lacks instances at Unix sockets: each must be in a directory that the proxy allows with --allow-path, "+
				"and the service must have no host names", e.name))
		}
	}
	slices.Sort(all)
	return all
}
