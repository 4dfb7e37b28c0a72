package agents

import (
	"cmp"
	"encoding/json"
	"net/http"

	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxProcessField limits each field of a Process, in bytes.
const maxProcessField = 64

// Process tells the restart of an agent from an agent with a copy of its data directory. It is stored in the
// fields of the node's serfHealth check, and is not a secret.
type Process struct {
	// Run is new at each start.
	Run string `json:",omitempty"`
	// Boot identifies the running kernel, and Directory the data directory that the process has locked in it.
	Boot      string `json:",omitempty"`
	Directory string `json:",omitempty"`
}

// owner is the content of the fields of a serfHealth check.
type owner struct {
	Process
	TookOver bool `json:",omitempty"`
}

// ownerOf returns the process that has registered a node. The node must have an agent.
func ownerOf(node *registry.InstanceView) (p owner) {
	if json.Unmarshal([]byte(node.Checks[serfIndex(node)].GetConsul().GetFields()), &p) != nil {
		return owner{}
	}
	return p
}

// succeeds reports whether the sender is the process p, or knows that p has ended.
func (h Heartbeat) succeeds(p Process) bool {
	hasItsLock := p.Directory != "" && p.Directory == h.Process.Directory && p.Boot == h.Process.Boot
	return p.Run == "" || p.Run == h.Process.Run || p.Run == h.Stopped || hasItsLock
}

// checkName fails if another agent keeps the node with the sender's name alive. The status is 423 if that may be
// the sender before its host crashed, which only the end of the TTL can show.
func (h Heartbeat) checkName(node *registry.InstanceView) error {
	if !isAlive(node) {
		return nil
	}
	n, p, status := convert.Node(node), ownerOf(node).Process, http.StatusConflict
	if n.ID == h.Node.ID && n.Address == h.Node.Address {
		if h.succeeds(p) {
			return nil
		}
		if p.Boot != h.Process.Boot || p.Directory == "" {
			status = http.StatusLocked
		}
	}
	advice := "start this agent with another --node"
	if n.ID == h.Node.ID {
		advice += " and its own node ID (delete node-id from a copied data directory)"
	}
	return endpoint.Errorf(status, "Node name %q is reserved by the running agent with ID %s at %s; %s, or stop that one and wait up to %v",
		n.Node, cmp.Or(n.ID, "none"), n.Address, advice, node.Checks[serfIndex(node)].GetTtl().AsDuration())
}

// checkID fails if another agent keeps a node with the sender's ID and another name alive.
func (h Heartbeat) checkID(v *registry.View, key registry.InstanceKey) error {
	for node := range v.NodesWithID(key.Service.In(), record.ScopeRegion, h.Node.ID) {
		if node.Key != key && isAlive(node) && !h.succeeds(ownerOf(node).Process) {
			n := convert.Node(node)
			return endpoint.Errorf(http.StatusConflict,
				"Node ID %s is reserved by the running agent %q at %s; delete node-id from a copied data directory, or change node_id", n.ID, n.Node, n.Address)
		}
	}
	return nil
}
