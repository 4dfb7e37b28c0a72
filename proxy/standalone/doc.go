// Package standalone is the embedded region of `proxy run -f`. It turns files of documents into a registry view, runs
// their health checks, and serves xDS to one built-in proxy over connections in memory.
//
// There is no Raft log and no store on disk. The data directory has a copy of the last valid files, and the state of ACME.
//
// Invariants:
//
//	I1 it listens on no socket and writes only in the data directory
//	I2 the files are validated as a whole against an empty view, so a start accepts whatever a reload accepts
//	I3 the routes and policies of a reload change in one commit, which has only the records that differ
//	I4 neither a reload nor a start with a saved configuration adds a hazard, by which a protection or a host is lost
//
// Dial and Ready are safe for concurrent use. Run may be called once.
package standalone
