package ir

import (
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/naming"
)

// step is the state of one step of a Mesh: what changed so far.
type step struct {
	mesh *Mesh
	view *registry.View

	clusters   map[string]bool
	endpoints  map[string]bool
	namespaces map[string]*hostsChange
	// pinned are services of which routes began or ceased to ask for the endpoints of one region.
	pinned map[registry.ServiceKey]struct{}
	// withPolicies caches hasPolicies.
	withPolicies map[string]bool
}

// hostsChange collects a HostsChange.
type hostsChange struct{ hosts, clusters map[string]bool }

func (s *step) changeOf(namespace string) *hostsChange {
	c := s.namespaces[namespace]
	if c == nil {
		c = &hostsChange{hosts: map[string]bool{}, clusters: map[string]bool{}}
		s.namespaces[namespace] = c
	}
	return c
}

// changes returns what changed of each namespace, sorted.
func (s *step) changes() []HostsChange {
	var all []HostsChange
	for _, name := range slices.Sorted(maps.Keys(s.namespaces)) {
		if c := s.namespaces[name]; len(c.hosts)+len(c.clusters) > 0 {
			all = append(all, HostsChange{Namespace: name, Hosts: sorted(c.hosts), Clusters: sorted(c.clusters)})
		}
	}
	return all
}

// service recomputes the clusters of a service.
func (s *step) service(k registry.ServiceKey) {
	if k.Name == plan.MeshGatewayService { // nobody calls a gateway by this name
		return
	}
	m := s.mesh
	var names []string
	sv, ok := s.view.Service(k)
	if ok && sv.HoldsNodes() {
		sv, ok = nil, false
	}
	m.indexRegions(k, sv)
	m.indexLenders(k, sv)
	if ok {
		in := k.In()
		policies := m.policies(s.view, append(general(in), in.Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name))...)
		for _, port := range append([]string{""}, sv.Ports()...) {
			p, ok := plan.For(s.view, m.reach, m.client, m.query(k, port, policies))
			if !ok {
				continue
			}
			name := naming.Name(k.Name, k.Namespace, port)
			names = append(names, name)
			s.cluster(Cluster{Name: name, Service: k, Port: port, Protocol: p.Protocol, Policies: policies}, p)
		}
		names = append(names, s.pins(k, policies)...)
	}
	for _, old := range m.ports[k] {
		if !slices.Contains(names, old) {
			s.remove(old, k.Namespace)
		}
	}
	s.index(k, names)
}

// cluster stores a cluster and its endpoints.
func (s *step) cluster(c Cluster, p plan.Plan) {
	m := s.mesh
	sv, exists := s.view.Service(c.Service)
	if exists {
		m.joins.postpone(s.view, sv, &p)
		c.TLS, c.ProxyProtocol = sv.Definition.GetTls(), sv.Definition.GetProxyProtocol()
		c.TLSAddresses, c.HostSNI = registry.TLSAddresses(sv.Definition), registry.SendsHostNames(sv.Definition)
		c.Private, c.HTTP = sv.Definition.GetPrivateConnections(), HTTPOptionsOf(sv.Definition)
		c.secure(c.Connection)
		c.judgeLocally(sv.Definition, &p)
		c.Sidecars = sv.Mesh.Sidecars > 0
	}
	c.Splits, c.HasCapacity = p.Drains || p.Failover.Splits() && c.Region == "", p.Failover.Capacity > 0 && c.Region == ""
	if c.Splits {
		m.splitting[c.Service] = struct{}{}
	}
	c.Peer = m.peer(s.view, c.Service, c.Port)
	zones := c.Policies.Resilience.GetBalance().GetZoneAware()
	c.Tiered = zones || c.Backups || p.Drains || c.Region == "" && (m.several || len(p.Regions) > 1)
	e := endpointsOf(c, &p)
	if zones {
		e.Near = m.client.Region
	}
	if exists && m.trust != nil && c.Port == "" {
		e.NeedServerName = needServerName(s.view, sv)
	}
	c.Resolved = e.toResolve(m.resolver)
	c.LacksSockets = c.lacksSockets(&p, e)
	m.noteProxyProtocol(c.Name, c.ProxyProtocol != pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED)
	if old, ok := m.clusters[c.Name]; !ok || !old.Same(c) {
		m.clusters[c.Name] = c
		s.clusters[c.Name] = true
		s.changeOf(c.Service.Namespace).clusters[c.Name] = true
	}
	m.endpoints[c.Name], s.endpoints[c.Name] = e, true
}

// names returns the regions of a plan; nil if there is only one.
func names(regions []plan.Region) []string {
	if len(regions) < 2 {
		return nil
	}
	out := make([]string, len(regions))
	for n, r := range regions {
		out[n] = r.Reach.Region
	}
	return out
}

// unhealthy returns the excluded endpoints that are critical. Others are not shown, since they have no valid address.
func unhealthy(excluded []plan.Excluded) []plan.Endpoint {
	var found []plan.Endpoint
	for _, x := range excluded {
		if x.Endpoint.Health == pb.Health_HEALTH_CRITICAL && x.Endpoint.Addr.IsValid() && x.Endpoint.Addr.Port() != 0 {
			found = append(found, x.Endpoint)
		}
	}
	return found
}

func (s *step) remove(name, namespace string) {
	delete(s.mesh.clusters, name)
	delete(s.mesh.endpoints, name)
	s.mesh.noteProxyProtocol(name, false)
	s.clusters[name] = true
	s.endpoints[name] = true
	s.changeOf(namespace).clusters[name] = true
}

// index updates the index of a service's clusters and of a namespace's services.
func (s *step) index(k registry.ServiceKey, names []string) {
	m := s.mesh
	ns := m.namespaceOf(k.Namespace)
	if len(names) == 0 {
		delete(m.ports, k)
		delete(ns.services, k.Name)
		return
	}
	m.ports[k] = names
	ns.services[k.Name] = struct{}{}
}
