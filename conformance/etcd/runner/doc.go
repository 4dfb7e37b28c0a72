// Package runner implements the test runner, cluster and client of etcd's test framework with SuperCluster
// processes and etcd's Go client. A cluster belongs to one test.
package runner
