// Package servers supervises the server in each pod of the Helm chart (ADR 0049). It prepares the volume, keeps the
// members of the region equal to the pods, and delays a stop that would cost the majority. It changes the region only
// through the `supercluster` program, with the certificate of the servers.
//
// Invariants:
//
//   - An installation creates or restores a region once, on one volume. Every other empty volume joins.
//     If all are lost, servers with federation.host-group decide by themselves whether to found it again.
//   - A server that has data starts without the Kubernetes API.
//   - A data directory is moved aside only while the region has a leader, or after it has been backed up.
//
// Its types are not safe for concurrent use.
package servers
