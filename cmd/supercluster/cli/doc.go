// Package cli is the foundation of the client commands. The commands are in its subpackages.
//
// It owns the root command, global flags, contexts, connection setup, watching, and the output of
// responses and errors. It never validates a request that the server validates, and keeps no state
// except the context file and the credentials file.
//
// Invariants:
//
//	I1 An error is one line on the standard error: `error: `, the problem and the fix. The exit
//	   code comes from the table in package api/status.
//	I2 A write is only repeated with its original request ID.
//	I3 Output for scripts (-o json, -o yaml) has the format of the API. Only terminals get color.
//	I4 A saved token is sent only to the region that it was saved for, and is never printed.
//
// An App belongs to one goroutine.
package cli
