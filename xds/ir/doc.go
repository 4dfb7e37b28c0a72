// Package ir is the intermediate representation (IR) between the registry and xDS resources: the clusters, endpoints and
// routes of one tenant, independent of the kind of client.
//
// It defines the cluster of each route; xds/naming defines the names that clients use. Endpoints come
// from registry/plan unchanged. It is incremental: a step recomputes only the services that changed and the hosts whose
// routes are affected.
//
// Invariants:
//
//	I1 stepping through changes gives the same result as building from the last view
//	I2 a route leads to an existing cluster, or it has none
//	I3 a name belongs to one service and port
//
// A Mesh may be used by one goroutine at a time. What it returns is immutable.
package ir
