package memregion

import "supercluster/region/regioninfo"

// Node is the name of the local node, which is the initial leader.
const Node = "n1"

// Elect makes a node the leader. An empty name leaves the region without one. Reads and writes are not affected.
func (r *Region) Elect(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.elected)
	r.leader, r.elected = node, make(chan struct{})
}

// Leader returns the name of the leader.
func (r *Region) Leader() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader
}

// Leads is NodeLeads for the local node.
func (r *Region) Leads() (bool, <-chan struct{}) { return r.NodeLeads(Node) }

// NodeLeads reports whether a node is the leader, and returns a channel that is closed by the next election.
func (r *Region) NodeLeads(node string) (bool, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader == node, r.elected
}

// Ready returns a closed channel.
func (*Region) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// Busy returns false, because there is no disk to wait for.
func (*Region) Busy() bool { return false }

// Status returns the status of the local node.
func (r *Region) Status() regioninfo.Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.summary()
	return regioninfo.Status{
		Region: r.cfg.Name, RegionID: s.RegionID, Node: Node, Replica: 1, Leader: r.leader, Applied: r.index, Age: localAge,
		Positions: s.Positions, Compacted: s.Compacted, Purged: s.Purged, Keys: s.Keys, Bytes: s.Bytes, FeatureLevel: s.FeatureLevel,
	}
}
