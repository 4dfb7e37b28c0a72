// Package retirement moves the keys, the secrets and the state of the Vault, Consul and etcd APIs from a region that retires to
// its new home. Package transfer reads and merges the records.
//
// The leader checks all namespaces, freezes them with a hold, checks them again, and sends them. It keeps its progress in memory,
// because a second run skips what has arrived.
//
// Invariants:
//
//	I1 a record is sent only while its namespace is frozen, and the region leaves only while all of them still are
//	I2 a freeze ends soon after the last call of its command, unless the region has begun to leave
//	I3 a run is stored before it sends a record, and stays until its copies are withdrawn or the region has begun to leave
//	I4 only the copies of a run whose freeze has ended are withdrawn, and no later run sends before that is done
//	I5 a copy other than a credential is deleted only if it is unchanged, nothing that stays needs it, and the sender has just
//	   confirmed that it still stores the namespace
//	I6 while a run is stored, its namespace does not move to a group, and no peer retires
//	I7 the region leaves only after the new home has proved that it serves each record, unless that cannot and the order has Force
//	I8 no run sends while the new home lists a copy whose original has been deleted
//
// A Mover is safe for concurrent use.
package retirement
