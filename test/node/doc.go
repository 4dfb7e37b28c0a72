// Package node tests whole nodes and federated regions through their APIs. Regions run in the test's process if it has to
// partition or inspect them, and otherwise from SUPERCLUSTER_BINARY. Each test has its own, so tests can run concurrently.
package node
