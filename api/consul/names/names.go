// Package names provides the data behind Consul's DNS names, and answers the DNS queries that local
// agents pass on.
//
// Package dns parses the names and encodes the records. It caches them while Result.Current holds,
// which compares the pointers of the services that a result was made from.
//
// All methods are safe for concurrent use.
package names

import (
	"cmp"
	"slices"
	"weak"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/query"
	"supercluster/api/consul/wire"
	"supercluster/dns"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/plan"
)

// serverService is the service that the servers offer.
const serverService = "consul"

// Names is the dns.Catalog of a server.
type Names struct {
	Catalog *catalog.Catalog
	Queries *query.Queries
}

// Lookup implements dns.Catalog.
func (n *Names) Lookup(v *registry.View, l *dns.Lookup) dns.Result {
	res := dns.Result{Namespace: l.Namespace, Region: l.Region}
	if _, ok := v.Namespace(l.Namespace.Tenant, l.Namespace.Namespace); !ok {
		return res
	}
	reader := n.Catalog.ReadRegion(v, l.Namespace, l.Region)
	if l.Client.Principal != nil {
		reader = reader.For(l.Client.Principal)
	}
	if l.Kind == dns.LookupService || l.Kind == dns.LookupConnect {
		key := l.Namespace.Service(consulname.Service(l.Name))
		if !query.Allowed(v, l.Namespace, l.Name, l.Region) {
			return res
		}
		if res.Unavailable = plan.Abandoned(v, l.Reach, key, l.Region); res.Unavailable {
			return res
		}
		reader = avoidDrained(v, reader, l)
	}
	switch l.Kind {
	case dns.LookupService:
		entries := reader.Service(l.Name)
		if res.Targets = serving(entries, l.Tag, l.Client.OnlyPassing); len(entries) > 0 {
			res.Current = sameService(v, l.Name, l.Namespace)
		}
	case dns.LookupConnect:
		res.Targets, res.Current = serving(reader.ConnectByName(l.Name), "", l.Client.OnlyPassing), sameView(v)
	case dns.LookupNode:
		if node, ok := reader.Node(l.Name); ok {
			res.Targets, res.Current = []dns.Target{nodeTarget(node.Node)}, sameView(v)
		}
	case dns.LookupQuery:
		n.execute(v, l, &res)
	case dns.LookupAddress:
		res.Targets = owner(v, reader, l)
	}
	return res
}

// avoidDrained returns a reader without the drained zones of a service, unless the lookup would then find nothing.
func avoidDrained(v *registry.View, reader catalog.Reader, l *dns.Lookup) catalog.Reader {
	find := catalog.Reader.Service
	if l.Kind == dns.LookupConnect {
		find = catalog.Reader.ConnectByName
	}
	_, zones := query.Emptied(v, l.Reach, l.Namespace, l.Name, l.Region)
	if zones != nil && len(serving(find(reader.Avoiding(zones), l.Name), l.Tag, l.Client.OnlyPassing)) > 0 {
		return reader.Avoiding(zones)
	}
	return reader
}

func (n *Names) execute(v *registry.View, l *dns.Lookup, res *dns.Result) {
	d, ok := n.Queries.Resolve(v, l.Namespace, l.Name)
	if !ok {
		return
	}
	selected := n.Queries.Execute(v, d, &query.Execution{
		Namespace: l.Namespace, Region: l.Region, Reach: l.Reach, Principal: l.Client.Principal, Node: l.Client.Node, Addr: l.Client.Addr,
	})
	for i, e := range selected.Entries {
		if !hasAddress(e) {
			continue
		}
		if res.Targets = append(res.Targets, target(e)); i < selected.Nearest {
			res.Nearest++
		}
	}
	res.Namespace, res.Region, res.Personal = selected.Namespace, selected.Region, selected.Personal
	res.Unavailable = len(res.Targets) == 0 && l.Reach.Of(l.Region.ID).Lost
	if ttl, err := d.DNS.Duration(); err == nil && d.DNS.TTL != "" {
		res.TTL = &ttl
	}
	switch {
	case d.Service.Connect:
		res.Current = sameView(v)
	case len(res.Targets) > 0:
		ns, queries, same := l.Namespace, v.Queries(l.Namespace), sameService(v, d.Service.Service, selected.Tried...)
		res.Current = func(now *registry.View) bool { return now.Queries(ns) == queries && same(now) }
	}
}

// owner returns the node that has an address, or else a service whose instance has it.
func owner(v *registry.View, reader catalog.Reader, l *dns.Lookup) (found []dns.Target) {
	address := l.Addr.String()
	for _, e := range reader.Service(serverService) {
		if e.Node.Address == address {
			return []dns.Target{nodeTarget(e.Node)}
		}
	}
	for in := range v.InstancesAt(l.Namespace, address) {
		switch {
		case found != nil && in.Key.Service.Name > consulname.NodeService: // the order is by service
			return found
		case !in.Key.IsLocal() || !reader.Sees(in):
		case in.IsNode():
			return []dns.Target{{Node: convert.NodeName(in.Instance)}}
		case in.Instance.GetConsul().GetNodeAddress():
			return []dns.Target{{Node: reader.NodeName(in)}}
		case found == nil:
			found = []dns.Target{{Service: convert.ServiceName(in.Instance)}}
		}
	}
	return found
}

// sameView holds while nothing changes.
func sameView(v *registry.View) func(*registry.View) bool {
	seen := weak.Make(v) // on a server that cannot commit, health changes without a new revision
	return func(now *registry.View) bool { return now == seen.Value() }
}

// sameService holds while a service is unchanged in some namespaces. A change of a node replaces its instances, and the
// servers and regions are in the system shard. The result does not keep the instances of a replaced service in memory.
func sameService(v *registry.View, name string, namespaces ...registry.NamespaceKey) func(*registry.View) bool {
	native := consulname.Service(name)
	if native == serverService {
		return sameView(v)
	}
	failover := registry.FailoverVersionOf(v)
	system, services := v.At().System, make([]weak.Pointer[registry.ServiceView], len(namespaces))
	for i, ns := range namespaces {
		service, _ := v.Service(ns.Service(native))
		services[i] = weak.Make(service)
	}
	return func(now *registry.View) bool {
		for i, ns := range namespaces {
			// The value of a collected service is nil too, but only a service that did not exist has the zero pointer.
			existed := services[i] != weak.Pointer[registry.ServiceView]{}
			if service, exists := now.Service(ns.Service(native)); exists != existed || service != services[i].Value() {
				return false
			}
		}
		return now.At().System == system && registry.FailoverVersionOf(now) == failover
	}
}

// serving returns the instances that have a tag, if there is one, an address and no critical check. With
// onlyPassing, they also have no warning.
func serving(entries []wire.ServiceEntry, tag string, onlyPassing bool) []dns.Target {
	targets := make([]dns.Target, 0, len(entries))
	for _, e := range entries {
		if hasAddress(e) && !hasStatus(e, wire.Critical) && (!onlyPassing || !hasStatus(e, wire.Warning)) && (tag == "" || query.HasTag(e.Service, tag)) {
			targets = append(targets, target(e))
		}
	}
	return targets
}

// hasAddress reports whether the address of an instance is an IP address or a host name. Consul's API accepts any text.
func hasAddress(e wire.ServiceEntry) bool {
	return convert.DNSAddress(cmp.Or(e.Service.Address, e.Node.Address)) != ""
}

func addresses(address, ipv4, ipv6 string) dns.Addresses {
	return dns.Addresses{Default: convert.DNSAddress(address), IPv4: convert.DNSAddress(ipv4), IPv6: convert.DNSAddress(ipv6)}
}

func hasStatus(e wire.ServiceEntry, status string) bool {
	return slices.ContainsFunc(e.Checks, func(c *wire.Check) bool { return c.Status == status })
}

func target(e wire.ServiceEntry) dns.Target {
	t, s := nodeTarget(e.Node), e.Service
	t.Service, t.Port = s.Service, uint16(s.Port)
	t.Address = addresses(s.Address, s.TaggedAddresses["lan_ipv4"].Address, s.TaggedAddresses["lan_ipv6"].Address)
	switch {
	case hasStatus(e, wire.Critical): // a prepared query ignores the check
	case hasStatus(e, wire.Warning):
		t.Weight = uint16(s.Weights.Warning)
	default:
		t.Weight = uint16(s.Weights.Passing)
	}
	return t
}

func nodeTarget(n *wire.Node) dns.Target {
	return dns.Target{
		Node: n.Node, NodeMeta: n.Meta,
		NodeAddress: addresses(n.Address, n.TaggedAddresses["lan_ipv4"], n.TaggedAddresses["lan_ipv6"]),
	}
}
