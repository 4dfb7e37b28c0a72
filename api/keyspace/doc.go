// Package keyspace implements keys, leases and locks once, for every API that serves them.
//
// A Space is the keys of one namespace as one caller sees them. Each of its methods authorizes the
// request. Only comparisons and writes go into the Raft log. The results of the reads in a transaction are
// computed afterwards from the revisions before and after it, so they cost the other replicas nothing and
// are the same when a proposal had to be repeated.
//
// Keys and a Space are safe for concurrent use.
package keyspace
