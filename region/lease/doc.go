// Package lease keeps leases alive and expires them.
//
// Grants and revocations are operations of the replicated state. Keep-alives are not: the leader
// acknowledges them from memory, and writes a lease only when its stored deadline would no longer cover
// the promise. So a new leader, which knows only the stored deadlines, never expires a lease early.
// docs/internals/leases.md gives the argument.
//
// A Keeper is safe for concurrent use.
package lease
