package xds

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/proxyless"
	"supercluster/xds/resources"
)

// maxTargets bounds the targets of one gRPC client, since each has resources of its own.
const maxTargets = 10_000

// readNames reads how the targets of a gRPC client are resolved.
func (c *client) readNames(n *corev3.Node) error {
	value, set := n.GetMetadata().GetFields()[resources.MetadataNames]
	if set && (c.role != ir.RoleGRPC || value.GetStringValue() != resources.NamesOfSidecar) {
		return fault.Field(claimField(resources.MetadataNames), "must be %s, and requires the role grpc", resources.NamesOfSidecar)
	}
	c.sidecarNames = set
	return nil
}

// addTargets publishes the targets in a request for listeners, and replaces their names by those in the cache. The
// caller holds no lock.
func (s *session) addTargets(req *sotwRequest) error {
	if len(req.names) > maxTargets {
		return fault.New(fault.TooLarge, "the stream subscribes to more than %d targets", maxTargets)
	}
	if err := s.checkNames(req.names); err != nil {
		return err
	}
	var targets []string
	for n, name := range req.names {
		if name != "*" && !proxyless.IsServerName(name) {
			targets, req.names[n] = append(targets, name), resources.GRPCTargetName(s.client.namespace.Namespace, name)
		}
	}
	s.targets.add(targets, req.resumes && !s.subscriptions[resources.Listener].requested)
	return nil
}

// releaseTargets releases the targets that the client does not subscribe to. The caller holds no lock.
func (s *session) releaseTargets() {
	wanted := s.namedListeners()
	s.targets.publisher.mu.Lock()
	defer s.targets.publisher.mu.Unlock()
	s.targets.keep(wanted)
}

// stays reports whether a listener falls back to the namespace default, but not for this client. It subscribes to the
// target's own routes, so the target has led into its namespace, on this stream or an earlier one.
func (sub *subscription) stays(e *entry) bool {
	if e.res == nil || e.res.own == nil {
		return false
	}
	routes := sub.owner.tenant.tables[resources.Route].entries[e.name]
	return routes != nil && sub.owner.subscriptions[resources.Route].names(routes)
}

// awaitsRoutes reports whether the listeners of a returning client must wait for its first request for routes, which
// decides stays. A client without routes sends none, so the wait is limited.
func (sub *subscription) awaitsRoutes(now time.Time) (waits bool) {
	s := sub.owner
	if sub.typ != resources.Listener || s.targets == nil || !sub.resumed ||
		s.subscriptions[resources.Route].requested || !now.Before(s.started.Add(s.limits.Gate)) {
		return false
	}
	sub.eachNamed(func(e *entry) { waits = waits || e.res != nil && e.res.own != nil })
	return waits
}

// namedListeners returns the listeners that a client subscribes to, with the cluster of another namespace that each leads to.
func (s *session) namedListeners() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	all, sub := map[string]string{}, &s.subscriptions[resources.Listener]
	sub.eachNamed(func(e *entry) {
		all[e.name] = ""
		if e.res != nil && !sub.hidden(e) && !sub.stays(e) {
			all[e.name] = e.res.foreign
		}
	})
	return all
}

// targetWarnings names the targets without a namespace that lead out of the namespace of a gRPC client.
func (s *session) targetWarnings(v *registry.View) (all []string) {
	in := s.client.namespace
	if s.client.role != ir.RoleGRPC || in.Namespace == registry.DefaultNamespace || v == nil {
		return nil
	}
	for name, foreign := range s.namedListeners() {
		if _, target, ok := resources.ParseGRPCTargetName(name); ok {
			if host := ir.PlainHost(target); foreign != "" && !strings.Contains(host, ".") {
				all = append(all, fmt.Sprintf("xds:///%s leads to namespace default, because namespace %q has no service or route "+
					"of that name: if that is intended, call xds:///%s.default", target, in.Namespace, host))
			}
		} else if _, exists := v.Service(in.Service(name)); exists {
			all = append(all, fmt.Sprintf("xds:///%s is ambiguous: it names a service of namespace default, although namespace %q has "+
				"one too: generate the bootstrap again, or call xds:///%s.%s", name, in.Namespace, name, in.Namespace))
		}
	}
	slices.Sort(all)
	return all
}
