// Package regioninfo defines the values that a node reports about its region. The region packages export them as aliases.
// Code that only needs the values imports this package, so that it does not link Raft and the storage engine.
// The package has no state.
package regioninfo

import (
	"net"
	"net/netip"
	"time"

	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/roster"
)

// These limits apply with the default election timeout.
const (
	// DeadAfter is how long a member counts as alive after its last message.
	DeadAfter = 2 * time.Second
	// OutageAfter is how long a region can lack a leader before it rejects writes and linearizable reads immediately.
	OutageAfter = 5 * time.Second
)

// OutageLimit returns OutageAfter for an election timeout.
func OutageLimit(t election.Timeout) time.Duration { return t.Extend(OutageAfter, 3) }

// Status is what this node knows of its region.
type Status struct {
	Region   string
	RegionID [16]byte
	Node     string
	Replica  uint64
	// Leader is the name of the leader, empty when none is known.
	Leader string
	Term   uint64
	// Leaderless is for how long this node has known no leader; 0 while it knows one.
	Leaderless time.Duration
	// Applied is the index of the last log entry that this node's store contains.
	Applied   uint64
	Positions record.Positions
	Compacted record.Positions
	Purged    record.Positions
	Alarms    []record.Alarm
	// Keys and Bytes are of live records, HistoryBytes of older versions and tombstones.
	Keys         uint64
	Bytes        uint64
	HistoryBytes uint64
	// FeatureLevel is that of the region, VersionLevel the highest one that the version of this node can do.
	FeatureLevel uint32
	VersionLevel uint32
	// Behind are the nodes that keep the region below VersionLevel, by name: of an earlier version, or not started yet.
	Behind []string
	// ManualFinish: this node keeps the feature level from rising by itself.
	ManualFinish bool
	// Held is set while the feature level is too low for this node to serve. Its hint names the next step.
	Held *fault.Error
	// Clock is the replicated state clock.
	Clock time.Duration
	// Age is how long ago this node last knew that it was not behind.
	Age time.Duration
}

// NodeStatus is what this node knows of one node of the region.
type NodeStatus struct {
	Name    string
	Replica uint64
	Role    roster.Role
	Raft    string
	GRPC    string
	HTTP    string
	// Alive: heard recently, or self. LastHeard is how long ago, 0 for self and when never.
	Alive     bool
	LastHeard time.Duration
	Leader    bool
	Self      bool
	// FeatureLevel is what its version can do, as it last said; 0: it has not started in this region.
	FeatureLevel uint32
}

// HTTPAddress returns the address at which clients reach the HTTP API of a node. If the node
// advertises a wildcard address, the host is that of its Raft port.
func (n NodeStatus) HTTPAddress() string {
	host, port, err := net.SplitHostPort(n.HTTP)
	if ip, _ := netip.ParseAddr(host); err != nil || host != "" && !ip.IsUnspecified() {
		return n.HTTP
	}
	if host, _, err = net.SplitHostPort(n.Raft); err != nil {
		return n.HTTP
	}
	return net.JoinHostPort(host, port)
}

// Hashes are those of the state at an entry.
type Hashes struct {
	// Applied and Revision are the entry and the revision of the data that they are of.
	Applied, Revision uint64
	// State is equal on all nodes at the same entry.
	State [32]byte
	// Content is equal for a backup and for the region that was restored from it, until somebody writes.
	Content [32]byte
}

// Invitation lets a node join.
type Invitation struct {
	// Token is a secret; empty when the node has joined already and runs.
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	// Replaces is the replica whose place the node takes.
	Replaces uint64 `json:"replaces"`
}
