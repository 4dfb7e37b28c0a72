package region

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/node"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
	"supercluster/upgrade/floor"
)

// Status says what this node knows of its region. Before it runs, that is its names.
func (r *Region) Status() regioninfo.Status {
	s := regioninfo.Status{Region: r.cfg.Region, Node: r.cfg.Node, Age: neverFresh, VersionLevel: r.level, ManualFinish: r.cfg.ManualFinish}
	p := r.parts.Load()
	if p == nil {
		return s
	}
	s.Replica = p.folder.Replica()
	leader, _ := p.node.Leader()
	s.Leader, s.Term, s.Age = p.nameOf(leader), leader.Term, p.age()
	s.Leaderless = p.node.Leaderless()
	sum, err := p.store.Summary()
	if err != nil { // not open yet
		return s
	}
	s.RegionID, s.Applied, s.Positions = sum.RegionID, sum.AppliedIndex, sum.Positions
	s.Compacted, s.Purged = sum.Compacted, sum.Purged
	for _, a := range sum.Alarms {
		s.Alarms = append(s.Alarms, record.Alarm{Kind: a.Kind, Replica: a.Replica, Raised: true})
	}
	s.Keys, s.Bytes, s.HistoryBytes = sum.Keys, sum.Bytes, sum.HistoryBytes
	s.FeatureLevel, s.Clock = levelOf(&sum), time.Duration(sum.Clock.Now)
	if held := p.held.Load(); held != nil && s.FeatureLevel < floor.Level {
		s.Held = held
	}
	if s.FeatureLevel < s.VersionLevel {
		s.Behind = p.behind(s.VersionLevel)
	}
	return s
}

// OutageAfter is how long the region may be without a leader before it refuses writes and linearizable reads at once.
// A longer election timeout extends it.
const OutageAfter = node.OutageAfter

// Leaderless says for how long this node has known no leader; 0 while it knows one, and before it runs.
func (r *Region) Leaderless() time.Duration {
	if p := r.parts.Load(); p != nil {
		return p.node.Leaderless()
	}
	return 0
}

func (p *parts) nameOf(leader node.Leader) string {
	if m := p.folder.Roster().Replica(leader.Replica); m != nil {
		return m.Name
	}
	return ""
}

// Nodes lists the nodes of the region by name: the members, with the addresses that they wrote into their records.
func (r *Region) Nodes() []regioninfo.NodeStatus {
	var members []roster.Member
	var leader node.Leader
	p := r.parts.Load()
	if p != nil {
		members = p.folder.Roster().Current()
		leader, _ = p.node.Leader()
	} else {
		for name := range r.cfg.Members {
			members = append(members, roster.Member{Name: name, Role: roster.Voter})
		}
	}
	nodes := make([]regioninfo.NodeStatus, 0, len(members))
	for _, m := range members {
		n := regioninfo.NodeStatus{Name: m.Name, Replica: m.Replica, Role: m.Shown(), Raft: r.members.address(m), Self: m.Name == r.cfg.Node}
		if ago, ok := r.wire.LastHeard(m.Name); ok {
			n.LastHeard, n.Alive = ago, ago < r.wire.DeadAfter()
		}
		if p != nil {
			n.Leader, n.FeatureLevel = m.Replica == leader.Replica, p.saidLevel(m.Name, m.Replica)
			if rec, ok := p.nodeRecord(m.Name); ok && (!m.Joined() || rec.GetReplica() == m.Replica) {
				n.GRPC, n.HTTP = rec.GetGrpcAddress(), rec.GetHttpAddress()
			}
		}
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b regioninfo.NodeStatus) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}

// NodeKey is the key of a node's record.
func NodeKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindNode, Scope: record.ScopeRegion, Name: name}
}

// nodeRecord reads what a node wrote about itself.
func (p *parts) nodeRecord(name string) (*pb.Node, bool) {
	rec, found, _, err := p.store.Get(NodeKey(name), 0)
	if err != nil || !found {
		return nil, false
	}
	n := &pb.Node{}
	return n, proto.Unmarshal(rec.Value, n) == nil
}

// Vacated returns the Raft addresses of the last members that were removed. The caller must not modify them.
func (r *Region) Vacated() []string {
	if p := r.parts.Load(); p != nil {
		return p.folder.Roster().Vacated
	}
	return nil
}
