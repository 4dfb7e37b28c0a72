package roster

import (
	"slices"
	"strconv"
)

// Role is what a member does in its region.
type Role string

// The roles. Leaving is only shown: a member keeps its role until it is gone. So is Replica, which is stored as a
// standby for the sake of earlier versions.
const (
	Voter   Role = "voter"
	Joining Role = "joining"
	Standby Role = "standby"
	Replica Role = "replica"
	Leaving Role = "leaving"
)

// MaxMembers bounds the members of a region that grows, and the names of removed ones that it remembers.
const MaxMembers = 16

// maxVacated bounds the addresses of removed members that a region remembers.
const maxVacated = 256

// Member is one replica of the Raft group.
type Member struct {
	Name    string `json:"name"`
	Replica uint64 `json:"replica"`
	// Address is the host:port of its Raft port.
	Address string `json:"address"`
	Role    Role   `json:"role"`
	Leaving bool   `json:"leaving,omitempty"`
	// Claim is the hash of the random number with which its data folder used a token; empty for a founder.
	Claim string `json:"claim,omitempty"`
	// AsStandby: once it has caught up it becomes a standby, not a voter.
	AsStandby bool `json:"as_standby,omitempty"`
	// AsReplica is set for a standby that has reported the role replica.
	AsReplica bool `json:"as_replica,omitempty"`
	// Replaces and ReplacesName are of the voter whose place it takes, or took.
	Replaces     uint64 `json:"replaces,omitempty"`
	ReplacesName string `json:"replaces_name,omitempty"`
}

// Joined reports whether the member came with a token; otherwise it is a founder.
func (m Member) Joined() bool { return m.Claim != "" }

// Host names the member in the Raft group, where no two may have the same name.
func (m Member) Host() string {
	if m.Joined() {
		return m.Name + "/" + strconv.FormatUint(m.Replica, 10)
	}
	return m.Name
}

// Shown is the role that users see.
func (m Member) Shown() Role {
	if m.Leaving {
		return Leaving
	}
	if m.Role == Standby && m.AsReplica {
		return Replica
	}
	return m.Role
}

// Roster lists the members of a region.
type Roster struct {
	// Origin is the lowest replica id of the founders. A restored region has another one, so the roster in its backup does not count.
	Origin uint64 `json:"origin"`
	// Version counts the changes; 0: the founders, and nothing is stored.
	Version uint64 `json:"version"`
	// Next is the replica id of the next member.
	Next uint64 `json:"next"`
	// Members are in the order of their replica ids. A node and its replacement may have the same name.
	Members []Member `json:"members"`
	// Removed are the names of the last members that left.
	Removed []string `json:"removed,omitempty"`
	// Vacated are the addresses of the last members that left. Configurations may still name them, and nodes take no roster from there.
	Vacated []string `json:"vacated,omitempty"`
}

// Clone gives a copy that may be changed.
func (r *Roster) Clone() *Roster {
	c := *r
	c.Members, c.Removed, c.Vacated = slices.Clone(r.Members), slices.Clone(r.Removed), slices.Clone(r.Vacated)
	return &c
}

// Named gives the newest member of a name; nil when there is none.
func (r *Roster) Named(name string) *Member {
	for i := len(r.Members) - 1; i >= 0; i-- {
		if r.Members[i].Name == name {
			return &r.Members[i]
		}
	}
	return nil
}

// Replica gives the member with a replica id; nil when there is none.
func (r *Roster) Replica(id uint64) *Member {
	for i := range r.Members {
		if r.Members[i].Replica == id {
			return &r.Members[i]
		}
	}
	return nil
}

// Has reports whether a replica is the newest member of its name. Nodes talk to no others.
func (r *Roster) Has(id uint64) bool {
	m := r.Replica(id)
	return m != nil && r.Named(m.Name) == m
}

// Current lists the newest member of each name.
func (r *Roster) Current() []Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return !r.Has(m.Replica) })
}

// Changing reports whether a member joins or leaves.
func (r *Roster) Changing() bool {
	return slices.ContainsFunc(r.Members, func(m Member) bool { return m.Leaving || m.Role == Joining })
}

// Voters lists the members that vote, those that are leaving included.
func (r *Roster) Voters() []Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return m.Role != Voter })
}

// LeavesAlone gives the voter that is leaving if it and a replica are the only two, and no other can become one; else 0.
func (r *Roster) LeavesAlone(replica uint64) uint64 {
	others := without(r.Voters(), replica)
	if len(r.Voters()) != 2 || len(others) != 1 || !others[0].Leaving || slices.ContainsFunc(r.Members, func(m Member) bool { return m.Role == Joining }) {
		return 0
	}
	return others[0].Replica
}

// replacement gives the member that is on its way to take the place of another; there is at most one.
func (r *Roster) replacement() *Member {
	for i, m := range r.Members {
		if m.Role == Joining && m.Replaces != 0 && !m.Leaving {
			return &r.Members[i]
		}
	}
	return nil
}
