// Package roster has the rules by which the members of a region change: the list of members, join tokens, what is refused, and the
// next step that brings the Raft group closer to the list. It also says when two nodes have different histories.
//
// It is pure: the time, random bytes and what is known of other nodes are arguments. It never decides who votes; the membership
// of the Raft group does.
//
// Invariants:
//
//	I1 a replica id is given out once, to one data folder
//	I2 a member that is leaving never stays, and is listed until the Raft group has removed it
//	I3 no step leaves fewer voters that are up to date than a majority
//
// A Roster that is shared must not be changed: change a Clone.
package roster
