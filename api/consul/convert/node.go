package convert

import (
	"cmp"
	"crypto/sha256"
	"strings"
	"uuid"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// nodeFields is the content of ConsulNode.fields.
type nodeFields struct {
	TaggedAddresses map[string]string `json:",omitempty"`
	Locality        *wire.Locality    `json:",omitempty"`
	EmptyMeta       bool              `json:",omitempty"`
}

// NodeInstance returns the instance that stands for a node, without checks.
func NodeInstance(ns registry.NamespaceKey, n *wire.Node) *pb.Instance {
	address := nativeAddress(n.Address)
	return &pb.Instance{
		Tenant: ns.Tenant, Namespace: ns.Namespace, Service: consulname.NodeService, Id: consulname.Node(n.Node),
		Address: address, Weight: registry.DefaultWeight, Metadata: n.Meta,
		ConsulNode: &pb.ConsulNode{
			Name: n.Node, Id: n.ID, Address: unless(n.Address, unless(address, NoAddress)),
			Fields: encode(nodeFields{TaggedAddresses: n.TaggedAddresses, Locality: n.Locality, EmptyMeta: isEmpty(n.Meta)}),
		},
	}
}

// NodeName returns the name of the node that an instance of consulname.NodeService stands for.
func NodeName(in *pb.Instance) string { return cmp.Or(in.GetConsulNode().GetName(), in.GetId()) }

// NodeAddress returns the address of that node as it was written.
func NodeAddress(in *pb.Instance) string {
	return cmp.Or(in.GetConsulNode().GetAddress(), unless(in.GetAddress(), NoAddress))
}

// Node returns the node that an instance of consulname.NodeService stands for. As in Consul, a node that
// was registered without an ID has none.
func Node(in *registry.InstanceView) *wire.Node {
	n := NodeOf(in.Instance)
	n.Indexes = wire.Indexes{CreateIndex: in.CreateRevision, ModifyIndex: in.ModifyRevision}
	return n
}

// NodeOf is like Node, but omits the indexes.
func NodeOf(in *pb.Instance) *wire.Node {
	f := decode[nodeFields](in.GetConsulNode().GetFields())
	meta := in.GetMetadata()
	if f.EmptyMeta && len(meta) == 0 {
		meta = map[string]string{}
	}
	return &wire.Node{
		ID: in.GetConsulNode().GetId(), Node: NodeName(in), Address: NodeAddress(in), Datacenter: in.GetRegion(),
		TaggedAddresses: f.TaggedAddresses, Meta: meta, Locality: f.Locality,
	}
}

// NodeUUID returns a stable UUID for a node that has none of its own.
func NodeUUID(datacenter, name string) string {
	sum := sha256.Sum256([]byte(datacenter + "/" + strings.ToLower(name)))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80 // version 8 and the variant of RFC 9562
	return uuid.UUID(sum[:16]).String()
}

// SerfCheck returns the passing serfHealth check of a node that does not report one itself.
func SerfCheck(node string) *wire.Check {
	return &wire.Check{
		Node: node, CheckID: wire.SerfCheck, Name: "Serf Health Status", Status: wire.Passing,
		Output: "Agent alive and reachable", ServiceTags: []string{},
	}
}
