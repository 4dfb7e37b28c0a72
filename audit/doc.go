// Package audit keeps the audit log of a node, and reads and verifies the logs of a region.
//
// A log is a directory of append-only files with one JSON entry per line. The hash of each entry
// covers the previous hash. The head, which names the newest hash, is signed within a second of a
// new entry and copied to the replicated store within a minute.
//
// Invariants:
//
//   - The times of a node's entries increase strictly, so a time identifies a position in its log.
//   - A signed head covers only entries that are on disk, so a crash never looks like tampering.
//   - Retention signs the new start of the log before it deletes a file.
//   - A node never signs over damage: it leaves a gap in the chain or records the damage as an entry.
//   - After a crash, every recent write of the node has an entry, which may be rebuilt from the store.
//   - An entry that was accepted stays in memory until it is written.
//
// The methods of Log are safe for concurrent use.
package audit
