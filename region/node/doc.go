// Package node is one replica of the region's Raft group, on Dragonboat with Tan as its log.
//
// It owns the data folder's identity and lock, the start and stop of the replica, the proposing of writes (grouped, again when
// they were lost, each exactly once), linearizable reads that share a ReadIndex, and what is known of the leader. It never looks
// into the state machine, which it is given, and never decides what a write means.
//
// Invariants:
//
//	I1 a folder is used by one process at a time, only by the node, region and format that made it, and each start has a new boot number
//	I2 a node on an empty folder never votes, unless it was started with bootstrap and another member, if there is one, answers that it is new
//	I3 a group keeps its sequence when it is proposed again, and no other group of that boot has it
//	I4 a write answered with "nothing was changed" is in no log and never will be
//	I5 a read's index was taken from the leader after the read arrived
//	I6 one write costs at most one fsync of the log on each replica
//
// All methods of Node may be called concurrently.
package node
