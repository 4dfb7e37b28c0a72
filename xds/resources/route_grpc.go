package resources

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/ir"
)

// GRPCRoutes returns the route configuration for a gRPC client's target, which is the name of a cluster.
func GRPCRoutes(c ir.Cluster, routes []ir.Route) (*Resource, error) {
	vh := &routev3.VirtualHost{Name: c.Name, Domains: []string{"*"}}
	for _, r := range routes {
		if !ir.ForGRPC(r.Rule) {
			continue
		}
		out, err := callRoute(r)
		if err != nil {
			return nil, err
		}
		vh.Routes = append(vh.Routes, out)
	}
	return encode(Route, c.Name, &routev3.RouteConfiguration{Name: c.Name, VirtualHosts: []*routev3.VirtualHost{vh}})
}

func callRoute(r ir.Route) (out *routev3.Route, err error) {
	action := &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: r.Target}}
	out = &routev3.Route{Match: match(r), Action: &routev3.Route_Route{Route: action}}
	if r.Prefix == "/" && r.Compare == ir.ComparePrefix {
		out.Match.PathSpecifier = prefix("").GetPathSpecifier()
	}
	if len(r.Backends) > 0 {
		all := &routev3.WeightedCluster{}
		for _, b := range r.Backends {
			filters, err := enabled(b.Policies, true)
			if err != nil {
				return nil, err
			}
			all.Clusters = append(all.Clusters, &routev3.WeightedCluster_ClusterWeight{
				Name: b.Target, Weight: wrapperspb.UInt32(b.Weight), TypedPerFilterConfig: filters,
			})
		}
		action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: all}
	}
	tryGRPC(action, r)
	out.TypedPerFilterConfig, err = enabled(r.Policies, true)
	return out, err
}
