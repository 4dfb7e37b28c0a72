// Package grpcclients tests the server with real gRPC clients that find a service by xds:///: grpc-go, Node's
// grpc-js-xds and Python's grpcio, each as a process of its own with the bootstrap that `proxy bootstrap --grpc`
// makes. The grpc-go client is chaos/clients/goclient. The tests of routing run it in their own process, add
// grpc-java, and compare the clients with an Envoy sidecar.
//
// A client that is not installed is skipped with one loud line, or fails the test when
// SUPERCLUSTER_REQUIRE_CLIENTS is set.
package grpcclients
