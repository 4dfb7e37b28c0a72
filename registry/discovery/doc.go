// Package discovery follows other registries and keeps their instances registered here. Each
// subpackage is the Provider for one type of source.
//
// Providers run on the leader of the region. Each discovery resource has one worker, which compares
// what its provider reports with the registry's view and writes the differences.
//
// Invariants:
//
//	I1 a worker writes only instances that are absent or have its origin
//	I2 a write holds only while the discovery resource is as the worker saw it
//	I3 nothing is removed before the provider has reported a complete state, or while it fails
//	I4 the same state of a source always yields the same instances, so a new leader writes nothing
//
// A Runner is safe for concurrent use.
package discovery
