// Package load turns the load that clients report into the shares of the services that have a capacity.
//
// Each second, the leader adds up the rates of its nodes, asks the other regions for their demand, and lets
// package spill decide. It then sends the shares and this region's demand to the other nodes. Nothing is
// written to the Raft log. Each node keeps the last result in a file, so that it applies after a restart or an election
// until new reports arrive. Without a capacity in any policy, nothing is sent or stored.
//
// An Exchange is safe for concurrent use.
package load
