package catalog

import (
	"cmp"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// Reader reads one namespace of one region from one view. Names ignore letter case. Results share
// maps and slices with the view, so their fields can be replaced, but not changed in place.
type Reader struct {
	catalog *Catalog
	view    *registry.View
	place
	region *registry.RegionView
	// viewer is nil if everything is visible.
	viewer *viewer
	// avoided are the zones that Service and Connect omit.
	avoided []string
	// routing is nil if instances are shown as they are registered.
	routing *routing
}

// Read returns a reader that shows everything. datacenter is empty for this region. A namespace that
// does not exist is empty, apart from the servers.
func (c *Catalog) Read(v *registry.View, ns registry.NamespaceKey, datacenter string) (Reader, error) {
	region, ok := v.RegionAt(record.ScopeRegion)
	if datacenter != "" {
		region, ok = v.RegionNamed(strings.ToLower(datacenter))
	}
	if !ok {
		return Reader{}, endpoint.Errorf(http.StatusInternalServerError, "No path to datacenter")
	}
	return c.ReadRegion(v, ns, region), nil
}

// ReadRegion is Read for a region that is already known.
func (c *Catalog) ReadRegion(v *registry.View, ns registry.NamespaceKey, region *registry.RegionView) Reader {
	return Reader{catalog: c, view: v, place: place{ns: ns, scope: region.Alias}, region: region}
}

// For returns a reader that omits what a principal may not read. It is not safe for concurrent use.
func (r Reader) For(p *access.Principal) Reader {
	if inRegion := r.catalog.cfg.InRegion; inRegion != nil {
		p = inRegion(p, r.region)
	}
	r.viewer = &viewer{principal: p, ns: r.ns}
	return r
}

// ForCaller is For with the caller of a request, which may be from another region.
func (r Reader) ForCaller(req *endpoint.Request) Reader {
	r = r.For(req.Caller.Current())
	r.viewer.forwarded = req.HasRules() && !req.HasConsulToken()
	return r
}

// Avoiding returns a reader whose Service and Connect omit the instances in some zones.
func (r Reader) Avoiding(zones []string) Reader {
	r.avoided = zones
	return r
}

// Sees reports whether the reader shows an instance or the record of a node.
func (r Reader) Sees(in *registry.InstanceView) bool {
	return r.viewer.of(in) != hidden && (in.IsNode() || !r.hidesNodeOf(in))
}

func (r Reader) hidesNodeOf(in *registry.InstanceView) bool {
	return r.viewer.hasRules() && r.viewer.hidesNode(nodeKey(in), r.nodeSpelling(in))
}

// Filtered reports whether the reader has omitted anything that its principal may not read.
func (r Reader) Filtered() bool { return r.viewer != nil && r.viewer.filtered }

// Region returns the region that the reader shows.
func (r Reader) Region() *registry.RegionView { return r.region }

// Service returns the instances of a service with their nodes and checks, ordered by node and ID.
func (r Reader) Service(name string) []wire.ServiceEntry {
	var instances []*registry.InstanceView
	for _, in := range instancesOf(r.view, r.ns.Service(consulname.Service(name))) {
		if in.Key.Scope == r.scope && in.Socket() == "" && strings.EqualFold(convert.ServiceName(in.Instance), name) &&
			!slices.Contains(r.avoided, in.Instance.GetZone()) && !r.routing.omits(in) {
			instances = append(instances, in)
		}
	}
	entries := r.entries(instances)
	if strings.EqualFold(name, serverService) {
		entries = append(entries, r.serverEntries()...)
	}
	return sorted(entries)
}

// Connect is Service for the instances that accept mesh connections for a service: its proxies, and its
// instances that need none.
func (r Reader) Connect(name string) []wire.ServiceEntry {
	var instances []*registry.InstanceView
	for in := range r.instances() {
		if target, ok := connectTarget(in.Instance); ok && strings.EqualFold(target, name) && !slices.Contains(r.avoided, in.Instance.GetZone()) {
			instances = append(instances, in)
		}
	}
	return sorted(r.entries(instances))
}

// ConnectByName is Connect for a service that the caller has named. A Consul token must be allowed to read that name.
func (r Reader) ConnectByName(name string) []wire.ServiceEntry {
	if r.viewer.hides(consulacl.ServiceNames, name) {
		return []wire.ServiceEntry{}
	}
	return r.Connect(name)
}

// connectTarget returns the service for which an instance accepts mesh connections.
func connectTarget(in *pb.Instance) (string, bool) {
	// Most instances are neither, and need no decoding.
	if fields := in.GetConsul().GetFields(); !strings.Contains(fields, `"connect-proxy"`) && !strings.Contains(fields, `"Native"`) {
		return "", false
	}
	s := convert.ServiceOf(in)
	if s.Kind == "connect-proxy" {
		return s.Proxy.DestinationServiceName, true
	}
	return s.Service, s.Connect.Native
}

// Services returns the names of the services as they were written, each with the tags of its instances.
func (r Reader) Services() map[string][]string {
	services := tagSets{}
	for in := range r.instances() {
		if r.viewer.of(in) != hidden {
			services.add(convert.ServiceName(in.Instance), convert.Tags(in.Instance))
		}
	}
	if slices.ContainsFunc(r.servers(), func(s *server) bool { return r.serverService(s) != nil }) {
		services.add(serverService, nil)
	}
	return services.lists()
}

// tagSets collects the tags of each service.
type tagSets map[string]map[string]struct{}

func (s tagSets) add(service string, tags []string) {
	if s[service] == nil {
		s[service] = map[string]struct{}{}
	}
	for _, tag := range tags {
		s[service][tag] = struct{}{}
	}
}

func (s tagSets) lists() map[string][]string {
	lists := make(map[string][]string, len(s))
	for service, set := range s {
		tags := slices.AppendSeq(make([]string, 0, len(set)), maps.Keys(set))
		slices.Sort(tags)
		lists[service] = tags
	}
	return lists
}

// instances lists all instances, except for the records of nodes, and Unix sockets, which only proxies can use.
func (r Reader) instances() iter.Seq[*registry.InstanceView] {
	return func(yield func(*registry.InstanceView) bool) {
		for in := range r.view.Instances(r.ns.Tenant, r.ns.Namespace, registry.Filter{Scope: r.scope}) {
			if in.Key.Service.Name != consulname.NodeService && in.Socket() == "" && !r.routing.omits(in) && !yield(in) {
				return
			}
		}
	}
}

// entries converts the instances that are visible.
func (r Reader) entries(instances []*registry.InstanceView) []wire.ServiceEntry {
	entries := make([]wire.ServiceEntry, 0, len(instances))
	backups := standby{view: r.view}
	for _, in := range instances {
		level := r.viewer.of(in)
		if level == hidden || r.hidesNodeOf(in) {
			continue
		}
		node := r.NodeOf(in)
		checks := append(node.Checks, level.checks(r.routing.mark(backups.checks(in, node.Node.Node), in, node.Node.Node))...)
		entries = append(entries, wire.ServiceEntry{Node: node.Node, Service: convert.Service(in), Checks: checks})
	}
	return entries
}

func sorted(entries []wire.ServiceEntry) []wire.ServiceEntry {
	slices.SortStableFunc(entries, func(a, b wire.ServiceEntry) int {
		return cmp.Or(compareNames(a.Node.Node, b.Node.Node), compareNames(a.Service.ID, b.Service.ID))
	})
	return entries
}

func compareNames(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }
