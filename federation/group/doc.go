// Package group runs a server's replica of the group, which stores the namespaces that survive the loss of a region.
//
// The group is a region without listeners whose nodes run inside the servers of its member regions. It has its own identity, and
// is a peer of each region of its tenants, so placed records reach it by a planned move and leave it in signed channels. Keys,
// leases, locks, secrets and logins are read and written in the replica of the server that a client calls.
//
// A Host runs in every server. It chooses the group, joins it and keeps the replica running. The group's leader carries out the
// changes of the setting, which are stored in the group, so an interrupted command does not stop them.
//
// Invariants:
//
//	I1 a group is founded once, by the server that has made its identity; all other replicas join through the majority
//	I2 the group serves a namespace only after every region of the tenant holds it, and a region releases its hold only after
//	   the group has said that it does not serve the namespace
//	I3 a failing replica, or a group without a leader, does not stop its host
//	I4 the files of a replica are deleted only after its successor has caught up, the group has been removed, or the region
//	   has left it; one with writes that the group is known to have lost is deleted only by an operator
//	I5 only a restore begins another history; a replica talks to none of another history, and stops when it learns of a later one
//	I6 a store deletes the data of a namespace only after the setting says that the other one has proved that it serves it
//	I7 the witness never gets a root key, and a root key is used only after two members have stored it
//	I8 the group's document has its members; the replicas of a leaving region are removed only after each member has a voter,
//	   and their files are deleted only after the full members have proved that they serve each record
//	I9 a region that does not get the data of a namespace back from the group rejects it until an operator releases it
//
// The methods of Host are safe for concurrent use.
package group
