// Package schedule makes the backups that records of kind backup-schedule ask for.
//
// The leader writes them: full backups, and between them the log entries that it applied. Every node keeps the newest entries in memory, so a new
// leader continues the chain; one that cannot begins a new chain with a full backup. The package never proposes anything and never delays a write:
// its only state is what the archive lists. Old files are removed only after a new full backup was verified. All methods of Runner may be called
// concurrently.
package schedule
