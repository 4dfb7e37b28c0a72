// Package state is the deterministic state machine of a region. It applies log entries to an ordered key-value store, and
// reads records, history and commits from it.
//
// It defines what an entry does: revisions, versions, transactions, tenants and namespaces, dedupe, compaction and purge,
// alarms, the state clock and federation. It does no I/O, starts no goroutine, reads no clock, and does not interpret values.
//
// Invariants:
//
//	I1 the same entries on the same rows give the same rows, results and commits, in every process and version
//	I2 an entry is applied as a whole, or Apply fails and the replica stops; nothing is skipped
//	I3 each operation that changes something increases the revision of its shard by one; nothing else does
//	I4 a key changes at most once in a revision, so (key, modify revision) is unique
//	I5 a version that is visible at the compacted revision or later is never removed; only the deletion of a secret
//	   version empties its values, see erase
//	I6 a group or request id that ran once never runs again
//
// Apply must be called by one goroutine at a time. The reading functions may run concurrently with it on a Reader that shows
// a consistent snapshot.
package state
