// Package browse serves clients that show many kinds at once, such as the web UI: a stream of the
// names of changed records, a search by name, and the filters of the service list.
//
// The stream and the search span all tenants. They return only names, and check each one against
// the caller's current permissions. Their memory and their work are bounded, however many records
// exist. A Service is safe for concurrent use.
package browse
