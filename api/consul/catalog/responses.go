package catalog

import (
	"cmp"
	"slices"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

// minIDPrefix is the length of the shortest prefix of its UUID by which a node can be found.
const minIDPrefix = 2

func catalogNodes(r Reader, req *endpoint.Request, o *options) (any, error) {
	nodes := []*wire.Node{}
	for _, n := range o.nodes(r.Nodes()) {
		nodes = append(nodes, n.Node)
	}
	return endpoint.Filter(req, nodes)
}

func catalogServices(r Reader, req *endpoint.Request, o *options) (any, error) {
	if o.filter == "" && len(o.nodeMeta) == 0 {
		return r.Services(), nil
	}
	entries := append(r.entries(slices.Collect(r.instances())), r.serverEntries()...)
	var all []*wire.ServiceNode
	for _, e := range entries {
		if o.selectsNode(e.Node) {
			all = append(all, flatten(e))
		}
	}
	matching, err := endpoint.Filter(req, all)
	services := tagSets{}
	for _, s := range matching {
		services.add(s.ServiceName, s.ServiceTags)
	}
	return services.lists(), err
}

func catalogEntries(find func(Reader, string) []wire.ServiceEntry) buildFunc {
	return func(r Reader, req *endpoint.Request, o *options) (any, error) {
		flat := []*wire.ServiceNode{}
		for _, e := range o.entries(find(r, req.Rest)) {
			flat = append(flat, flatten(e))
		}
		return endpoint.Filter(req, flat)
	}
}

func healthEntries(find func(Reader, string) []wire.ServiceEntry) buildFunc {
	return func(r Reader, req *endpoint.Request, o *options) (any, error) {
		selected, err := endpoint.Filter(req, o.entries(find(r, req.Rest)))
		if err != nil || r.routing == nil || slices.ContainsFunc(selected, isPassing) {
			return selected, err
		}
		// A drain yields if no other zone has what the request selects, such as a tag.
		if all := find(r, req.Rest); undrain(all) {
			return endpoint.Filter(req, o.entries(all))
		}
		return selected, nil
	}
}

func flatten(e wire.ServiceEntry) *wire.ServiceNode {
	n, s := e.Node, e.Service
	flat := &wire.ServiceNode{
		ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter, TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta,
		ServiceKind: s.Kind, ServiceID: s.ID, ServiceName: s.Service, ServiceTags: s.Tags, ServiceAddress: s.Address,
		ServiceTaggedAddresses: s.TaggedAddresses, ServiceWeights: *s.Weights, ServiceMeta: s.Meta, ServicePort: s.Port,
		ServicePorts: s.Ports, ServiceSocketPath: s.SocketPath, ServiceEnableTagOverride: s.EnableTagOverride,
		ServiceProxy: s.Proxy, ServiceConnect: s.Connect, ServiceLocality: s.Locality,
		Namespace: s.Namespace, Partition: s.Partition, Indexes: s.Indexes,
	}
	if flat.ServiceMeta == nil {
		flat.ServiceMeta = map[string]string{}
	}
	return flat
}

func catalogNode(r Reader, req *endpoint.Request, _ *options) (any, error) {
	list, err := nodeServices(r, req)
	if err != nil || list.Node == nil {
		return endpoint.Null, err
	}
	byID := make(map[string]*wire.Service, len(list.Services))
	for _, s := range list.Services {
		key := s.ID
		if byID[key] != nil { // native IDs are only unique within their service
			key = s.Service + "/" + s.ID
		}
		byID[key] = s
	}
	return wire.NodeServices{Node: list.Node, Services: byID}, nil
}

func catalogNodeServices(r Reader, req *endpoint.Request, _ *options) (any, error) {
	return nodeServices(r, req)
}

func nodeServices(r Reader, req *endpoint.Request) (list wire.NodeServiceList, err error) {
	n, ok := r.Node(req.Rest)
	if !ok && mayBeNodeID(req.Rest) {
		n, ok = nodeByID(r, req.Rest)
	}
	if ok {
		list = wire.NodeServiceList{Node: n.Node, Services: r.NodeServices(n)}
	}
	if list.Services, err = endpoint.Filter(req, list.Services); !ok || len(list.Services) == 0 {
		list.Services = nil
	}
	return list, err
}

func mayBeNodeID(name string) bool {
	return len(name) >= minIDPrefix && strings.Trim(name, "0123456789abcdefABCDEF-") == ""
}

// nodeByID finds the only node whose UUID starts with a prefix.
func nodeByID(r Reader, prefix string) (Node, bool) {
	prefix = strings.ToLower(prefix)
	nodes := slices.DeleteFunc(r.Nodes(), func(n Node) bool { return !strings.HasPrefix(strings.ToLower(n.Node.ID), prefix) })
	if len(nodes) != 1 {
		return Node{}, false
	}
	return nodes[0], true
}

func healthNode(r Reader, req *endpoint.Request, _ *options) (any, error) {
	checks := []*wire.Check{}
	if n, ok := r.Node(req.Rest); ok {
		checks = r.NodeChecks(n)
	}
	return endpoint.Filter(req, checks)
}

func healthChecks(r Reader, req *endpoint.Request, o *options) (any, error) {
	checks := []*wire.Check{}
	for _, e := range r.Service(req.Rest) {
		if o.selectsNode(e.Node) {
			checks = append(checks, slices.DeleteFunc(e.Checks, func(c *wire.Check) bool { return c.ServiceID == "" })...)
		}
	}
	slices.SortStableFunc(checks, func(a, b *wire.Check) int {
		return cmp.Or(cmp.Compare(distance(o.near, a.Node), distance(o.near, b.Node)), compareNames(a.Node, b.Node), compareNames(a.CheckID, b.CheckID))
	})
	return endpoint.Filter(req, checks)
}

func healthState(r Reader, req *endpoint.Request, o *options) (any, error) {
	checks := []*wire.Check{}
	nodes, hosted := r.allNodes()
	for _, n := range o.nodes(nodes) {
		if r.viewer.hidesNode(n.key, n.spelling) {
			continue
		}
		visible := r.viewer.ofNode(n.key, n.spelling) != hidden
		for _, c := range r.checksOn(n, hosted[n.key]) {
			if (visible || c.ServiceID != "") && (req.Rest == "any" || strings.EqualFold(req.Rest, c.Status)) {
				checks = append(checks, c)
			}
		}
	}
	return endpoint.Filter(req, checks)
}
