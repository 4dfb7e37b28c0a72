package ir

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/merging"
	"supercluster/xds/naming"
	"supercluster/xds/wording"
)

// Name returns the name of a service's port for clients.
//
// Deprecated: use [naming.Name].
func Name(service, namespace, port string) string { return naming.Name(service, namespace, port) }

// ParseName parses a result of Name.
//
// Deprecated: use [naming.ParseName].
func ParseName(name string) (service, namespace, port string, ok bool) { return naming.ParseName(name) }

// OfTenant names a cluster or route for the proxies of another tenant.
//
// Deprecated: use [naming.OfTenant].
func OfTenant(tenant, name string) string { return naming.OfTenant(tenant, name) }

// CutTenant is the reverse of OfTenant.
//
// Deprecated: use [naming.CutTenant].
func CutTenant(name string) (tenant, rest string) { return naming.CutTenant(name) }

// WAFCluster returns the name of the firewall's cluster.
//
// Deprecated: use [naming.WAFCluster].
func WAFCluster(p *pb.Waf) string { return naming.WAFCluster(p) }

// CostIn returns the cost of a request in the rates of a policy.
//
// Deprecated: use [merging.CostIn].
func CostIn(all *pb.LimitLevels, p *pb.Limit) uint32 { return merging.CostIn(all, p) }

// Matches describes the requests that a route matches.
//
// Deprecated: use [wording.Matches].
func Matches(r *pb.Route) string { return wording.Matches(r) }

// Matched is a short form of Matches for tables.
//
// Deprecated: use [wording.Matched].
func Matched(r *pb.Route) string { return wording.Matched(r) }

// GoesTo describes what a route does with requests.
//
// Deprecated: use [wording.GoesTo].
func GoesTo(r *pb.Route) string { return wording.GoesTo(r) }

// ForGRPC reports whether gRPC clients can follow a route.
//
// Deprecated: use [wording.ForGRPC].
func ForGRPC(r *pb.Route) bool { return wording.ForGRPC(r) }
