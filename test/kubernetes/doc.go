// Package kubernetes tests the Helm chart, the controller and transparent proxying in a real cluster.
//
// The tests run only under `make test-kubernetes`. They reach the cluster through kubectl and helm, and never
// connect to a pod or a Service directly. The package has no code other than tests.
package kubernetes
