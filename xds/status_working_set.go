package xds

import (
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// describeWorkingSet returns what a transparent sidecar or one with a listen address receives; nil for other clients.
func (s *session) describeWorkingSet() *pb.WorkingSet {
	if s.client.role != ir.RoleSidecar || !s.client.listen.IsValid() && !s.client.claim.transparent {
		return nil
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	size := func(set *wildcardSet) uint32 { return uint32(len(set.members)) }
	out := &pb.WorkingSet{
		Mode: resources.ServicesAll, Uses: s.client.scope.uses, AvailableHosts: size(s.wildcards[resources.VirtualHost]),
		Hosts: size(s.base(resources.VirtualHost)), Clusters: size(s.base(resources.Cluster)),
	}
	if s.working.onDemand() && out.GetHosts() > 0 { // the sets are empty once the stream has ended
		out.Mode, out.Hosts = resources.ServicesOnDemand, out.GetHosts()-1 // without the resources that load
		if !s.client.dialect.Builtin {
			out.Clusters -= 2
		}
	}
	return out
}

// workingSetWarnings says why a sidecar does not load on demand, and which of its declared services it cannot find.
func (s *session) workingSetWarnings() (all []string) {
	const whole = "receives all services instead of loading them on demand, because "
	scope := &s.client.scope
	if scope.unable != "" && (scope.mode == resources.ServicesOnDemand || len(scope.uses) > 0) {
		return []string{whole + scope.unable}
	}
	if s.working == nil {
		return nil
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	if s.working.whole != "" {
		all = append(all, whole+s.working.whole)
	}
	for _, use := range scope.uses {
		service, namespace, _ := strings.Cut(use, ".")
		switch {
		case len(s.working.dir.services[use]) > 0:
		case namespace == s.client.namespace.Namespace:
			all = append(all, fmt.Sprintf("--uses names the service %q, which does not exist", service))
		case s.client.identity == nil:
			all = append(all, fmt.Sprintf("--uses names the service %q of another namespace, which a sidecar finds only with --service", use))
		default:
			all = append(all, fmt.Sprintf("--uses names the service %q, which does not exist or has no intention that allows namespace %q", use, s.client.namespace.Namespace))
		}
	}
	return all
}
