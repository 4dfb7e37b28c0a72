package query

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/wire"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
	"supercluster/registry/plan"
)

// Execution is the context in which a query is executed.
type Execution struct {
	// Namespace is that of the query, and Region the one that is tried first.
	Namespace registry.NamespaceKey
	Region    *registry.RegionView
	Reach     *plan.Reach
	// Principal limits the result to what it may read, unless it is nil.
	Principal *access.Principal
	// Connect and Near override the fields of the query if they are set.
	Connect bool
	Near    string
	// Node stands for `_agent`; it is empty for this server. Addr stands for `_ip`.
	Node string
	Addr netip.Addr
}

// Result is what an execution selected.
type Result struct {
	// Entries start with the Nearest instances that are on the node of Near. It is never nil.
	Entries []wire.ServiceEntry
	Nearest int
	// Namespace and Region are the last that were tried.
	Namespace registry.NamespaceKey
	Region    *registry.RegionView
	Failovers int
	// Tried has the namespace of each attempt.
	Tried []registry.NamespaceKey
	// Filtered is set if the principal may not read some instances.
	Filtered bool
	// Personal is set if the order depends on the Node or Addr of the execution.
	Personal bool
}

// Resolve finds a query by its ID or name, and renders it if it is a template. It does no I/O.
func (q *Queries) Resolve(v *registry.View, ns registry.NamespaceKey, idOrName string) (*Definition, bool) {
	d, err := q.directories.of(v, ns).resolve(idOrName)
	return d, err == nil
}

// Execute selects the instances of the first place that has any. The replica of a region that is
// away shows its last known health, so it is used only if no other place has any. So is a drained region.
// It does no I/O.
func (q *Queries) Execute(v *registry.View, d *Definition, x *Execution) Result {
	first := place{x.Region, cmp.Or(d.Service.Namespace, x.Namespace.Namespace)}
	var res Result
	var away []place
	found := func(p place) bool {
		if x.Reach.Demoted(p.region.ID) {
			away = append(away, p)
			return false
		}
		if drained, _ := Emptied(v, x.Reach, registry.NamespaceOf(x.Namespace.Tenant, p.namespace), d.Service.Service, p.region); drained {
			away = slices.Insert(away, 0, p)
			return false
		}
		q.try(v, &d.Service, x, p, &res)
		return len(res.Entries) > 0
	}
	if !found(first) {
		allowed := func(r *registry.RegionView) bool {
			return Allowed(v, registry.NamespaceOf(x.Namespace.Tenant, first.namespace), d.Service.Service, r)
		}
		for _, next := range d.Service.Failover.places(v, x.Reach, first, allowed) {
			res.Failovers++
			if found(next) {
				break
			}
		}
	}
	slices.SortStableFunc(away, func(a, b place) int { return x.Reach.CompareStates(x.Reach.Of(a.region.ID), x.Reach.Of(b.region.ID)) })
	for i := 0; i < len(away) && len(res.Entries) == 0; i++ {
		q.try(v, &d.Service, x, away[i], &res)
	}
	if res.Region.Alias == x.Region.Alias {
		q.moveNearest(cmp.Or(x.Near, d.Service.Near), x, &res)
	}
	return res
}

// place is a namespace of a region.
type place struct {
	region    *registry.RegionView
	namespace string
}

// places returns where to look after first. Like Consul, it skips regions that are not known.
func (f *Failover) places(v *registry.View, reach *plan.Reach, first place, allowed func(*registry.RegionView) bool) []place {
	all := []place{first}
	add := func(region *registry.RegionView, namespace string) {
		if p := (place{region, cmp.Or(namespace, first.namespace)}); region != nil && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	named := func(name string) *registry.RegionView {
		region, _ := v.RegionNamed(strings.ToLower(cmp.Or(name, first.region.Name)))
		return region
	}
	if f.NearestN > 0 {
		others := slices.DeleteFunc(slices.Collect(v.Regions()), func(r *registry.RegionView) bool { return r.Alias == first.region.Alias || !allowed(r) })
		slices.SortFunc(others, func(a, b *registry.RegionView) int {
			return reach.Compare(plan.PeerAt(v, a.Alias, a.Name), plan.PeerAt(v, b.Alias, b.Name))
		})
		for _, region := range others[:min(f.NearestN, len(others))] {
			add(region, "")
		}
	}
	for _, name := range f.Datacenters {
		add(named(name), "")
	}
	for _, t := range f.Targets {
		add(named(t.Datacenter), t.Namespace)
	}
	return all[1:]
}

// Allowed reports whether failover policies let the callers of this region use a service in a region. The servers' own
// service is exempt.
func Allowed(v *registry.View, in registry.NamespaceKey, service string, region *registry.RegionView) bool {
	name := consulname.Service(service)
	return name == "consul" || plan.FailoverOf(v, in.Service(name), "").Allows(region.Alias)
}

// Emptied is plan.Emptied for the Consul name of a service.
func Emptied(v *registry.View, reach *plan.Reach, in registry.NamespaceKey, service string, region *registry.RegionView) (bool, []string) {
	return plan.Emptied(v, reach, in.Service(consulname.Service(service)), region.Alias)
}

// try puts the selected instances of one place into the result.
func (q *Queries) try(v *registry.View, s *Selector, x *Execution, at place, res *Result) {
	res.Namespace, res.Region, res.Entries = registry.NamespaceOf(x.Namespace.Tenant, at.namespace), at.region, []wire.ServiceEntry{}
	res.Tried = append(res.Tried, res.Namespace)
	if !Allowed(v, res.Namespace, s.Service, at.region) {
		return
	}
	if at.region.Alias == x.Region.Alias && plan.Abandoned(v, x.Reach, res.Namespace.Service(consulname.Service(s.Service)), at.region) {
		return
	}
	reader := q.cfg.Catalog.ReadRegion(v, res.Namespace, at.region)
	if x.Principal != nil {
		reader = reader.For(x.Principal)
	}
	find := catalog.Reader.Service
	if s.Connect || x.Connect {
		find = catalog.Reader.Connect
	}
	_, zones := Emptied(v, x.Reach, res.Namespace, s.Service, at.region)
	if zones != nil && slices.ContainsFunc(find(reader.Avoiding(zones), s.Service), s.selects) {
		reader = reader.Avoiding(zones)
	}
	for _, e := range find(reader, s.Service) {
		if s.selects(e) {
			res.Entries = append(res.Entries, e)
		}
	}
	res.Filtered = res.Filtered || reader.Filtered()
}

func (s *Selector) selects(e wire.ServiceEntry) bool {
	for _, c := range e.Checks {
		if (c.Status == wire.Critical || s.OnlyPassing && c.Status != wire.Passing) && !slices.Contains(s.IgnoreCheckIDs, c.CheckID) {
			return false
		}
	}
	for _, tag := range s.Tags {
		tag, excluded := strings.CutPrefix(tag, "!")
		if HasTag(e.Service, tag) == excluded {
			return false
		}
	}
	return hasAll(e.Node.Meta, s.NodeMeta) && hasAll(e.Service.Meta, s.ServiceMeta)
}

// HasTag reports whether a service has a tag in any letter case.
func HasTag(s *wire.Service, tag string) bool {
	return slices.ContainsFunc(s.Tags, func(t string) bool { return strings.EqualFold(t, tag) })
}

func hasAll(meta, required map[string]string) bool {
	for key, want := range required {
		if value, ok := meta[key]; !ok || value != want {
			return false
		}
	}
	return true
}

// moveNearest moves the instances on one node to the front. There are no network coordinates to order the others by.
func (q *Queries) moveNearest(near string, x *Execution, res *Result) {
	isNear := func(n *wire.Node) bool { return strings.EqualFold(n.Node, near) }
	switch near {
	case "":
		return
	case "_agent":
		near, res.Personal = cmp.Or(x.Node, q.cfg.Node), x.Node != ""
	case "_ip":
		res.Personal = true
		isNear = func(n *wire.Node) bool {
			addr, err := netip.ParseAddr(n.Address)
			return err == nil && addr.Unmap() == x.Addr
		}
	}
	for i, e := range res.Entries {
		if isNear(e.Node) {
			res.Entries[res.Nearest], res.Entries[i] = e, res.Entries[res.Nearest]
			res.Nearest++
		}
	}
}
