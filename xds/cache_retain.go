package xds

import (
	"supercluster/xds/ir"
	"supercluster/xds/proxyless"
	"supercluster/xds/resources"
)

// retain creates the resource that a client still has from another server, for a service that this server never knew.
// The resources of a gRPC client, except endpoints, depend only on the name.
func (tr *tenantResources) retain(t resources.Type, e *entry) {
	if !tr.retains || t == resources.Endpoint || e.exists || e.retained || proxyless.IsServerName(e.name) {
		return
	}
	if _, _, isTarget := resources.ParseGRPCTargetName(e.name); isTarget { // see callTarget.held
		return
	}
	build := map[resources.Type]func(ir.Cluster) (*resources.Resource, error){
		resources.Listener: resources.GRPCListener, resources.Cluster: func(c ir.Cluster) (*resources.Resource, error) { return resources.GRPCCluster(c, false) },
		resources.Route: func(c ir.Cluster) (*resources.Resource, error) {
			return resources.GRPCRoutes(c, []ir.Route{ir.ToCluster(c)})
		},
	}[t]
	if r, err := build(ir.Cluster{Name: e.name}); err == nil { // otherwise no service can have this name
		e.res, e.retained = encodedOf(r), true
	}
}
