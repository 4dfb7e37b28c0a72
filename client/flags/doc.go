// Package flags evaluates feature flags as docs/reference/flag-evaluation.md specifies. The server
// and the Go client both use it, so they always agree.
//
// [Compile] or [Parse] validates a definition once. The resulting [Flag] is immutable and safe for
// concurrent use. Evaluation cannot fail, does no I/O, and does not allocate for contexts that are
// made of the usual Go types.
package flags
