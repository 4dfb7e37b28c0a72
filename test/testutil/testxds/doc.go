// Package testxds has the fixtures for tests of the xDS server and its clients: a registry, a workload CA, backends, and
// HTTP and gRPC clients. Whatever it starts runs until the test ends. Its types are safe for concurrent use.
//
// It must not import package xds, whose own tests use it.
package testxds
