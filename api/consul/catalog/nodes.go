package catalog

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/wire"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// The prefixes of the names of derived nodes. `ip-` would collide with the host names of AWS.
const (
	addressPrefix = "addr-"
	hostPrefix    = "host-"
)

// unrecorded are the indexes of what has no record. They cannot follow the instances on a node, because
// a change of one service would then change the others.
var unrecorded = wire.Indexes{CreateIndex: 1, ModifyIndex: 1}

// Node is a node with its own checks.
type Node struct {
	Node *wire.Node
	// Checks are those of the node itself, ordered by ID.
	Checks []*wire.Check
	// Record is nil for a node that is derived from its instances, and for a server that has no record.
	Record *registry.InstanceView
	// Server is nil unless the node is a server of this region.
	Server *wire.Server

	key string
	// spelling is the name to which Consul's rules apply, or empty if it is not known.
	spelling string
}

// NodeName returns the name of an instance's node, without building the node.
func (r Reader) NodeName(in *registry.InstanceView) string {
	if in.Node != nil {
		return convert.NodeName(in.Node.Instance)
	}
	if s := r.server(in.Instance.GetNode()); s != nil {
		return s.Name
	}
	return unrecordedName(in)
}

// nodeSpelling is NodeName, or empty for a node of another region whose record is not exported. The instances of
// such a node have only its name in the registry.
func (r Reader) nodeSpelling(in *registry.InstanceView) string {
	if in.Node == nil && !in.Key.IsLocal() && in.Instance.GetConsul() != nil {
		return ""
	}
	return r.NodeName(in)
}

// NodeOf returns the node of an instance.
func (r Reader) NodeOf(in *registry.InstanceView) Node {
	if in.Node != nil {
		return r.recordedNode(in.Node)
	}
	if s := r.server(in.Instance.GetNode()); s != nil {
		return r.serverNode(s)
	}
	name := unrecordedName(in)
	address, known := convert.AddressOfNode(in.Instance)
	if !known && in.Instance.GetAddress() != convert.NoAddress {
		address = in.Instance.GetAddress()
	}
	return Node{
		Node: r.unrecordedNode(convert.NodeUUID(r.region.Name, name), name, address), Checks: []*wire.Check{serfCheck(name)},
		key: nodeKey(in), spelling: r.nodeSpelling(in),
	}
}

// Node finds a node by its name.
func (r Reader) Node(name string) (Node, bool) {
	key := consulname.Node(name)
	if r.viewer.ofName(consulname.NodeService, key) == hidden {
		return Node{}, false
	}
	if n, ok := r.findNode(key, name); ok && !r.viewer.hides(consulacl.NodeNames, n.spelling) {
		return n, true
	}
	return Node{}, false
}

func (r Reader) findNode(key, name string) (Node, bool) {
	if record, ok := r.view.CatalogNode(r.ns, r.scope, key); ok {
		return r.recordedNode(record), true
	}
	if s := r.server(key); s != nil {
		return r.serverNode(s), true
	}
	if hosted := r.hosted(key, name); len(hosted) > 0 {
		return r.NodeOf(representative(hosted)), true
	}
	return Node{}, false
}

// Nodes returns all nodes, ordered by name.
func (r Reader) Nodes() []Node {
	nodes, _ := r.allNodes()
	return slices.DeleteFunc(nodes, func(n Node) bool { return r.viewer.omitsNode(n.key, n.spelling) })
}

// allNodes includes the nodes that are not visible, and also returns the instances on each node, by its key.
func (r Reader) allNodes() ([]Node, map[string][]*registry.InstanceView) {
	hosted := map[string][]*registry.InstanceView{}
	for in := range r.instances() {
		key := nodeKey(in)
		hosted[key] = append(hosted[key], in)
	}
	var nodes []Node
	seen := map[string]bool{}
	add := func(key string, node func() Node) {
		if !seen[key] {
			nodes = append(nodes, node())
		}
		seen[key] = true
	}
	for _, record := range instancesOf(r.view, r.ns.Service(consulname.NodeService)) {
		if record.Key.Scope == r.scope && record.IsNode() {
			add(record.Key.ID, func() Node { return r.recordedNode(record) })
		}
	}
	for _, s := range r.servers() {
		add(s.key, func() Node { return r.serverNode(s) })
	}
	for key, instances := range hosted {
		add(key, func() Node { return r.NodeOf(representative(instances)) })
	}
	slices.SortFunc(nodes, func(a, b Node) int { return compareNames(a.Node.Node, b.Node.Node) })
	return nodes, hosted
}

// NodeServices returns the services on a node, ordered by ID. Native instances of different services can
// have the same ID.
func (r Reader) NodeServices(n Node) []*wire.Service {
	hosted := r.hosted(n.key, n.Node.Node)
	services := make([]*wire.Service, 0, len(hosted)+1)
	for _, in := range hosted {
		if r.viewer.of(in) != hidden {
			services = append(services, convert.Service(in))
		}
	}
	if s := r.server(n.key); s != nil {
		if service := r.serverService(s); service != nil {
			services = append(services, service)
		}
	}
	slices.SortFunc(services, func(a, b *wire.Service) int {
		return cmp.Or(compareNames(a.ID, b.ID), strings.Compare(a.Service, b.Service))
	})
	return services
}

// NodeChecks returns the checks of a node and of its services, ordered by ID.
func (r Reader) NodeChecks(n Node) []*wire.Check { return r.checksOn(n, r.hosted(n.key, n.Node.Node)) }

func (r Reader) checksOn(n Node, hosted []*registry.InstanceView) []*wire.Check {
	checks := append([]*wire.Check{}, n.Checks...)
	for _, in := range hosted {
		if level := r.viewer.of(in); level != hidden {
			checks = append(checks, level.checks(r.routing.mark(convert.Checks(in, n.Node.Node), in, n.Node.Node))...)
		}
	}
	sortChecks(checks)
	return checks
}

// hosted returns the instances on a node. Those of a derived node are found by their address.
func (r Reader) hosted(key, name string) []*registry.InstanceView {
	hosted := slices.Collect(r.view.NodeInstances(r.ns, r.scope, key))
	name = strings.ToLower(name)
	host, isHost := strings.CutPrefix(name, hostPrefix)
	addr := addressOfNode(name)
	if !isHost && !addr.IsValid() {
		return slices.DeleteFunc(hosted, r.routing.omits)
	}
	if !isHost {
		host = addr.String()
	}
	for in := range r.view.InstancesAt(r.ns, host) {
		if in.Key.Scope == r.scope && in.Instance.GetNode() == "" && in.Socket() == "" && in.Key.Service.Name != consulname.NodeService {
			hosted = append(hosted, in)
		}
	}
	return slices.DeleteFunc(hosted, r.routing.omits)
}

func (r Reader) recordedNode(record *registry.InstanceView) Node {
	n := Node{Node: convert.Node(record), Record: record, key: record.Key.ID, spelling: convert.NodeName(record.Instance)}
	level := r.viewer.ofNode(n.key, n.spelling)
	n.Checks = level.checks(convert.Checks(record, n.Node.Node))
	if level == hidden { // the node of a visible instance
		n.Node.Meta, n.Node.TaggedAddresses = nil, nil
	}
	if s := r.server(n.key); s != nil {
		n.Server, n.Node.ID = &s.Server, cmp.Or(n.Node.ID, s.ID)
		n.Node.CreateIndex = unrecorded.CreateIndex // the node is older than its record
		if !slices.ContainsFunc(n.Checks, func(c *wire.Check) bool { return c.CheckID == wire.SerfCheck }) {
			n.Checks = append(n.Checks, serfCheck(n.Node.Node))
			sortChecks(n.Checks)
		}
	}
	return n
}

func (r Reader) unrecordedNode(id, name, address string) *wire.Node {
	return &wire.Node{
		ID: id, Node: name, Address: address, Datacenter: r.region.Name, TaggedAddresses: taggedAddresses(address),
		Meta: map[string]string{}, Indexes: unrecorded,
	}
}

func taggedAddresses(address string) map[string]string {
	tagged := map[string]string{"lan": address, "wan": address}
	if addr, err := netip.ParseAddr(address); err == nil && addr.Is4() {
		tagged["lan_ipv4"], tagged["wan_ipv4"] = address, address
	} else if err == nil {
		tagged["lan_ipv6"], tagged["wan_ipv6"] = address, address
	}
	return tagged
}

// representative returns the instance that gives a node without a record its address.
func representative(hosted []*registry.InstanceView) *registry.InstanceView {
	return slices.MinFunc(hosted, func(a, b *registry.InstanceView) int {
		return cmp.Or(cmp.Compare(ownAddress(a), ownAddress(b)), strings.Compare(a.Instance.GetAddress(), b.Instance.GetAddress()))
	})
}

// ownAddress is 0 for an instance that tells the address of its node, and otherwise 1.
func ownAddress(in *registry.InstanceView) int {
	if _, known := convert.AddressOfNode(in.Instance); known {
		return 0
	}
	return 1
}

// nodeKey returns the native name of an instance's node.
func nodeKey(in *registry.InstanceView) string {
	if node := in.Instance.GetNode(); node != "" {
		return node
	}
	return consulname.Node(unrecordedName(in))
}

// unrecordedName returns the name of an instance's node if that has no record.
func unrecordedName(in *registry.InstanceView) string {
	switch {
	case in.Instance.GetNode() != "":
		return in.Instance.GetNode()
	case in.Addr.IsValid():
		return nodeOfAddress(in.Addr)
	default:
		return hostPrefix + strings.ToLower(in.Instance.GetAddress())
	}
}

// nodeOfAddress returns a DNS label such as addr-10-0-0-1.
func nodeOfAddress(addr netip.Addr) string {
	if addr.Is4() {
		return addressPrefix + strings.ReplaceAll(addr.String(), ".", "-")
	}
	return addressPrefix + strings.ReplaceAll(addr.StringExpanded(), ":", "-")
}

// addressOfNode undoes nodeOfAddress. The result is invalid for other names.
func addressOfNode(name string) netip.Addr {
	if text, ok := strings.CutPrefix(name, addressPrefix); ok {
		for _, separator := range [...]string{".", ":"} {
			if addr, err := netip.ParseAddr(strings.ReplaceAll(text, "-", separator)); err == nil && nodeOfAddress(addr) == name {
				return addr
			}
		}
	}
	return netip.Addr{}
}

func serfCheck(node string) *wire.Check {
	c := convert.SerfCheck(node)
	c.Indexes = unrecorded
	return c
}

func sortChecks(checks []*wire.Check) {
	slices.SortFunc(checks, func(a, b *wire.Check) int {
		return cmp.Or(compareNames(a.CheckID, b.CheckID), strings.Compare(a.ServiceName, b.ServiceName))
	})
}
