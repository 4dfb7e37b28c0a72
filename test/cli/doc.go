// Package cli tests the commands of the binary in SUPERCLUSTER_BINARY, mostly with the scripts in testdata.
// Each test starts its own servers, so tests can run concurrently.
package cli
