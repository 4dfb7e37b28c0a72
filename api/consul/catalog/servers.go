package catalog

import (
	"slices"
	"sync/atomic"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/consulname"
)

// serverService is the service that the servers offer.
const serverService = "consul"

type server struct {
	wire.Server
	key string
	// node caches the result of bareServerNode.
	node atomic.Pointer[wire.Node]
}

// serverList is the servers at a revision of the system shard.
type serverList struct {
	revision uint64
	all      []*server
}

// servers returns this server and the others that have announced themselves. The servers of other
// regions are not known.
func (r Reader) servers() []*server {
	if r.scope != record.ScopeRegion {
		return nil
	}
	c, revision := r.catalog, r.view.At().System
	if list := c.servers.Load(); list != nil && list.revision == revision {
		return list.all
	}
	list, announced := &serverList{revision: revision}, r.view.Nodes()
	for _, s := range c.cfg.Servers() {
		if s.Self || slices.ContainsFunc(announced, func(n *pb.Node) bool { return n.GetName() == s.Name }) {
			list.all = append(list.all, &server{Server: s, key: consulname.Node(s.Name)})
		}
	}
	if len(list.all) > 0 { // it is empty while the node starts
		c.servers.Store(list)
	}
	return list.all
}

func (r Reader) server(key string) *server {
	for _, s := range r.servers() {
		if s.key == key {
			return s
		}
	}
	return nil
}

func (r Reader) serverNode(s *server) Node {
	if record, ok := r.view.CatalogNode(r.ns, r.scope, s.key); ok {
		return r.recordedNode(record)
	}
	return Node{Node: r.bareServerNode(s), Checks: []*wire.Check{serfCheck(s.Name)}, Server: &s.Server, key: s.key, spelling: s.Name}
}

func (r Reader) bareServerNode(s *server) *wire.Node {
	node := r.unrecordedNode(s.ID, s.Name, s.Address)
	node.Meta["consul-network-segment"], node.Meta["consul-version"] = "", wire.Version
	return node
}

// serverService returns the service that a server offers, or nil if it is not visible.
func (r Reader) serverService(s *server) *wire.Service {
	if r.viewer.hides(consulacl.ServiceNames, serverService) || r.viewer.ofName(serverService, s.key) == hidden {
		return nil
	}
	return &wire.Service{
		ID: serverService, Service: serverService, Tags: []string{}, Port: s.Port, Weights: &wire.Weights{Passing: 1, Warning: 1},
		Meta: map[string]string{"version": wire.Version}, Indexes: unrecorded,
	}
}

// serverEntries returns the visible instances of the service that the servers offer.
func (r Reader) serverEntries() []wire.ServiceEntry {
	var entries []wire.ServiceEntry
	for _, s := range r.servers() {
		if service := r.serverService(s); service != nil && !r.viewer.hidesNode(s.key, s.Name) {
			node := r.serverNode(s)
			entries = append(entries, wire.ServiceEntry{Node: node.Node, Service: service, Checks: node.Checks})
		}
	}
	return entries
}
