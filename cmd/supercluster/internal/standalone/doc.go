// Package standalone is the embedded region of `proxy run -f`. It turns files of documents into a registry view, runs
// their health checks, and serves xDS to one built-in proxy over connections in memory.
//
// The files are the only durable state, so there is no Raft log and no store on disk.
//
// Invariants:
//
//	I1 it listens on no socket and writes no file
//	I2 the files are validated as a whole against an empty view, so a reload accepts exactly what a start accepts
//	I3 the routes and policies of a reload change in one commit, which has only the records that differ
//
// Dial and Ready are safe for concurrent use. Run may be called once.
package standalone
