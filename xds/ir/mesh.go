package ir

import (
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
)

// Mesh is the intermediate representation of one tenant.
type Mesh struct {
	tenant   string
	domains  []string // domains that DNS serves
	client   plan.Client
	reach    *plan.Reach
	trust    *workload.Trust // nil if the clients have no workload identity
	several  bool            // another region is known
	now      time.Time       // as of the last Advance
	ends     time.Time       // see Ends
	joins    joins
	sockets  plan.Paths          // see SetSockets
	resolver Resolver            // see SetResolver
	proxied  map[string]struct{} // the clusters that send a PROXY header

	origin string       // see SetOrigin
	guest  *guestRegion // nil unless the clients are guests
	// splitting are the services whose shares depend on the state and the load of the regions.
	splitting map[registry.ServiceKey]struct{}

	ports      map[registry.ServiceKey][]string // cluster names of each service
	clusters   map[string]Cluster
	endpoints  map[string]*Endpoints
	namespaces map[string]*namespace
	// namespaceNames are all namespaces of the tenant, sorted.
	namespaceNames []string
	// rulesTo are the registry's routes that name each cluster, existing or not.
	rulesTo map[string]map[registry.RouteKey]struct{}
	// offers are the services for which the sidecars of other namespaces have hosts.
	offers map[registry.ServiceKey]offer
	// offeredAt are the offers that have each host name.
	offeredAt map[string]map[registry.ServiceKey]struct{}
	// callers are the namespaces that an offer to all of them reaches, sorted.
	callers []string
	// offersUnread is set while the tenant has a single namespace, since finding the offers takes reading every intention.
	offersUnread bool
	// filtered are the offers whose policies name each cluster, existing or not.
	filtered map[string]map[registry.ServiceKey]struct{}
	// pins are what routes ask for of each service in one region, with the number of these routes.
	pins map[registry.ServiceKey]map[pin]int
	// shared are the clusters that telemetry of the whole tenant goes to.
	shared []string
	// regions are the other regions with instances, by alias.
	regions map[uint32]*remoteRegion
	// regionsOf are the aliases of the other regions in which each service has instances, sorted.
	regionsOf map[registry.ServiceKey][]uint32
	// meshGateways are the gateways of other regions as of the last plan, by namespace.
	meshGateways map[string][]*registry.InstanceView
	// lenders are the default clusters of the other services that the sidecars of a service run as. borrowers is the reverse.
	lenders   map[registry.ServiceKey][]string
	borrowers map[string]map[registry.ServiceKey]struct{}
	// queued are services that still have to be planned again, such as all services of a region whose rank changed.
	// order lists them for planning. It may lack services that were queued later, and contain some that were planned
	// since.
	queued map[registry.ServiceKey]struct{}
	order  []registry.ServiceKey
}

// namespace is what is derived for a whole namespace.
type namespace struct {
	services map[string]struct{}   // names of the services that have clusters
	rules    map[string]*rule      // by the name of the route
	hosts    map[string]*hostRules // by host
	led      map[string]int        // number of table entries that lead to each cluster
	// collectors are the clusters that the telemetry of Envoys without a gateway goes to.
	collectors []string
	unmatched  *pb.Transform // see Unmatched
	// foreignFilters is the number of routes to other namespaces that have each cluster as a filter.
	foreignFilters map[string]int
}

// namespaceOf returns a namespace and creates it if needed.
func (m *Mesh) namespaceOf(name string) *namespace {
	ns := m.namespaces[name]
	if ns == nil {
		ns = &namespace{services: map[string]struct{}{}, rules: map[string]*rule{}, hosts: map[string]*hostRules{}, led: map[string]int{}}
		ns.foreignFilters = map[string]int{}
		m.namespaces[name] = ns
	}
	return ns
}

// Diff names what a step changed. Each item may be new, changed or deleted.
type Diff struct {
	Clusters  []string // sorted
	Endpoints []string // sorted
	// Hosts are the changes of each namespace whose clusters or routes changed, sorted.
	Hosts []HostsChange
	// Planned counts the services that were planned again.
	Planned int
}

// Empty reports whether nothing changed.
func (d Diff) Empty() bool {
	return len(d.Clusters) == 0 && len(d.Endpoints) == 0 && len(d.Hosts) == 0
}

// New returns an empty Mesh of a tenant for the clients of a region. domains are the domains that DNS serves.
func New(tenant, region string, domains ...string) *Mesh {
	return &Mesh{
		tenant:     tenant,
		domains:    plainDomains(domains),
		client:     plan.Client{Region: region},
		ports:      map[registry.ServiceKey][]string{},
		clusters:   map[string]Cluster{},
		endpoints:  map[string]*Endpoints{},
		namespaces: map[string]*namespace{},
		rulesTo:    map[string]map[registry.RouteKey]struct{}{},
		offers:     map[registry.ServiceKey]offer{},
		offeredAt:  map[string]map[registry.ServiceKey]struct{}{},
		filtered:   map[string]map[registry.ServiceKey]struct{}{},
		pins:       map[registry.ServiceKey]map[pin]int{},
		regions:    map[uint32]*remoteRegion{},
		regionsOf:  map[registry.ServiceKey][]uint32{},
		lenders:    map[registry.ServiceKey][]string{},
		borrowers:  map[string]map[registry.ServiceKey]struct{}{},
		queued:     map[registry.ServiceKey]struct{}{},

		splitting:    map[registry.ServiceKey]struct{}{},
		meshGateways: map[string][]*registry.InstanceView{},
	}
}

// plainDomains normalizes domains and removes duplicates, since Envoy refuses a route table with the same host twice.
func plainDomains(domains []string) []string {
	var plain []string
	for _, d := range domains {
		if d = strings.TrimSuffix(strings.ToLower(d), "."); d != "" && !slices.Contains(plain, d) {
			plain = append(plain, d)
		}
	}
	return plain
}

// Step updates the Mesh to a view and the state of the other regions, and returns what changed. c is the difference
// from the last view; the first step must have c.All. Services of which only the order of regions changed are queued
// for PlanQueued, since there may be very many.
func (m *Mesh) Step(v *registry.View, reach *plan.Reach, c registry.Changes) Diff {
	touched := m.withBorrowers(inOrder(m.touchedServices(v, c)))
	m.joins.step(v, touched, m.now)
	m.locateGuests(v, reach)
	m.Queue(m.reordered(v, reach))
	m.Queue(m.reshared(reach))
	m.reach = reach
	if several := v.HasOtherRegions(); several != m.several {
		m.several = several
		m.Queue(slices.SortedFunc(maps.Keys(m.ports), registry.ServiceKey.Compare)) // see Cluster.Tiered
	}
	return m.plan(v, touched, c)
}

// Queue queues services to be planned again by PlanQueued.
func (m *Mesh) Queue(keys []registry.ServiceKey) {
	for _, k := range keys {
		if k.Tenant == m.tenant {
			m.queued[k] = struct{}{}
		}
	}
}

// HasQueued reports whether any services are queued.
func (m *Mesh) HasQueued() bool { return len(m.queued) > 0 }

// PlanQueued plans at most n of the queued services, with the view of the last step.
func (m *Mesh) PlanQueued(v *registry.View, n int) Diff {
	return m.plan(v, m.nextQueued(n), registry.Changes{})
}

// nextQueued removes up to n services from the queue.
func (m *Mesh) nextQueued(n int) []registry.ServiceKey {
	var next []registry.ServiceKey
	for len(next) < n && len(m.queued) > 0 {
		if len(m.order) == 0 {
			m.order = inOrder(slices.Collect(maps.Keys(m.queued)))
		}
		k := m.order[0]
		m.order = m.order[1:]
		if _, still := m.queued[k]; still {
			delete(m.queued, k)
			next = append(next, k)
		}
	}
	return next
}

// plan plans services and updates the routes that a change affects.
func (m *Mesh) plan(v *registry.View, touched []registry.ServiceKey, c registry.Changes) Diff {
	s := step{mesh: m, view: v, clusters: map[string]bool{}, endpoints: map[string]bool{}, namespaces: map[string]*hostsChange{}, pinned: map[registry.ServiceKey]struct{}{}}
	touched = m.withGatewayUsers(v, touched)
	for _, k := range touched {
		delete(m.queued, k)
		delete(m.splitting, k)
		s.service(k)
	}
	s.rules(c)
	s.offers(touched, c)
	s.collectors(c)
	s.unmatched(c)
	s.reserveNames(c)
	return Diff{Clusters: sorted(s.clusters), Endpoints: sorted(s.endpoints), Hosts: s.changes(), Planned: len(touched)}
}

// touchedServices returns the services that a change may affect.
func (m *Mesh) touchedServices(v *registry.View, c registry.Changes) []registry.ServiceKey {
	keys := m.touchedTargets(v, c)
	if !c.All {
		for k := range c.Services {
			if k.Tenant == m.tenant {
				keys = append(keys, k)
			}
		}
		if c.Regions { // one that routes name may be known since
			keys = slices.AppendSeq(keys, maps.Keys(m.pins))
			keys = append(keys, m.withResidency(v)...)
		}
		if c.Drains {
			keys = append(keys, m.withDrains(v)...)
		}
		return keys
	}
	m.ends = m.now // look at all of them
	clear(m.meshGateways)
	for k := range m.ports {
		keys = append(keys, k)
	}
	for ns := range v.Namespaces(m.tenant) {
		for sv := range v.Services(m.tenant, ns.GetName()) {
			keys = append(keys, sv.Key)
		}
	}
	return keys
}

func inOrder(keys []registry.ServiceKey) []registry.ServiceKey {
	slices.SortFunc(keys, registry.ServiceKey.Compare)
	return slices.Compact(keys)
}

// Cluster returns a cluster by its name.
func (m *Mesh) Cluster(name string) (Cluster, bool) {
	c, ok := m.clusters[name]
	return c, ok
}

// Endpoints returns the endpoints of a cluster; nil if there is no such cluster.
func (m *Mesh) Endpoints(name string) *Endpoints { return m.endpoints[name] }

// ClusterNames returns the clusters of all namespaces, sorted.
func (m *Mesh) ClusterNames() []string { return slices.Sorted(maps.Keys(m.clusters)) }

// Members returns the clusters that a wildcard of a role covers, sorted.
func (m *Mesh) Members(role Role, namespace string) []string {
	ns := m.namespaces[namespace]
	if ns == nil {
		return nil
	}
	names := slices.AppendSeq(slices.Clone(ns.collectors), maps.Keys(ns.led))
	if role != RoleEdge {
		for service := range ns.services {
			names = append(names, m.ports[m.service(namespace, service)]...)
		}
	}
	if role == RoleSidecar {
		names = slices.AppendSeq(names, maps.Keys(ns.foreignFilters))
		for k, o := range m.offers {
			for _, r := range o.routesFrom(namespace, k) {
				names = append(names, r.Cluster)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsMember reports whether a wildcard of a role covers a cluster.
func (m *Mesh) IsMember(role Role, namespace, cluster string) bool {
	ns := m.namespaces[namespace]
	if ns == nil {
		return false
	}
	if role == RoleSidecar && (ns.foreignFilters[cluster] > 0 || m.foreignRoute(namespace, cluster) != nil) {
		return true
	}
	c, ok := m.clusters[cluster]
	return ns.led[cluster] > 0 || ok && (slices.Contains(ns.collectors, cluster) || role != RoleEdge && c.Service.Namespace == namespace)
}

func sorted(set map[string]bool) []string { return slices.Sorted(maps.Keys(set)) }
