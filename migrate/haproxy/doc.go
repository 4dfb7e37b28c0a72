// Package haproxy converts HAProxy configuration files into documents for `supercluster apply`, with a
// verdict for every directive. It reads only the files that the configuration names, and uses no network.
//
// Import is safe for concurrent use.
package haproxy
