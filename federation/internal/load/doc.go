// Package load turns the load that clients report into the shares of the services that have a capacity.
//
// Each second, the leader adds up the rates of its nodes, asks the other regions for their demand, and lets
// package spill decide. It then sends the shares and this region's demand to the other nodes. Nothing is
// written to the Raft log, and everything expires, after which plans depend on health alone. Without a
// capacity in any policy, nothing is sent.
//
// An Exchange is safe for concurrent use.
package load
