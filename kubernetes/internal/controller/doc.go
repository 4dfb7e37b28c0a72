// Package controller runs the admission webhooks, and keeps a region in step with a Kubernetes cluster.
//
// The unit of work is a namespace. Package catalog computes its records from the informers' caches, and
// the leader writes those that differ from the region's. It changes and deletes only records that name
// it as their owner, and writes nothing for a namespace until it has read both sides completely.
// Different namespaces are reconciled concurrently, each by one goroutine at a time.
package controller
