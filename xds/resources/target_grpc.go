package resources

import (
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	// MetadataNames is NamesOfSidecar for a gRPC client whose targets are resolved in its namespace. Without it, they are the
	// names of clusters.
	MetadataNames = "sc.names"
	// NamesOfSidecar is the only value of MetadataNames.
	NamesOfSidecar = "sidecar"
	// GRPCStandIn is a cluster without endpoints, which the routes of targets name for the calls that they refuse.
	GRPCStandIn = noService

	grpcTargetPrefix = "grpc/client/" // no cluster has a slash
)

// GRPCTargetName returns the name of the route configuration for a target of the clients in a namespace.
func GRPCTargetName(namespace, target string) string {
	return grpcTargetPrefix + namespace + "/" + target
}

// ParseGRPCTargetName is the reverse of GRPCTargetName.
func ParseGRPCTargetName(name string) (namespace, target string, ok bool) {
	rest, ok := strings.CutPrefix(name, grpcTargetPrefix)
	if !ok {
		return "", "", false
	}
	return strings.Cut(rest, "/")
}

// GRPCTargetListener returns the listener for a target, with the name of its route configuration.
func GRPCTargetListener(target, routes string) (*Resource, error) {
	manager, err := managerFor("", routes)
	if err != nil {
		return nil, err
	}
	return targetListener(target, manager)
}

// GRPCInlineListener returns a listener that contains the routes for a target.
func GRPCInlineListener(target string, routes []ir.Route) (*Resource, error) {
	manager, err := managerFor("", target)
	if err != nil {
		return nil, err
	}
	config, err := callTable{target: target, standIn: GRPCStandIn}.build(target, routes)
	if err != nil {
		return nil, err
	}
	manager.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: config}
	return targetListener(target, manager)
}

func targetListener(target string, manager *hcmv3.HttpConnectionManager) (*Resource, error) {
	api, err := envoyconf.Pack(manager)
	if err != nil {
		return nil, err
	}
	return Encode(Listener, target, &listenerv3.Listener{Name: target, ApiListener: &listenerv3.ApiListener{ApiListener: api}})
}

// GRPCTargetRoutes returns the route configuration for a target. Calls without a route get status 404, as in a sidecar.
func GRPCTargetRoutes(namespace, target string, routes []ir.Route) (*Resource, error) {
	unmatched := ir.Route{Prefix: "/", Rule: &pb.Route{Answer: &pb.Answer{Status: 404}}}
	table := callTable{target: target, standIn: GRPCStandIn}
	return table.encode(GRPCTargetName(namespace, target), append(slices.Clip(routes), unmatched))
}
