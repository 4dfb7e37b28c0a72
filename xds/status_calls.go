package xds

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/xds/callgraph"
	"supercluster/xds/figures"
)

func (s *Server) newCalls() *callgraph.Store {
	store, err := callgraph.New(callgraph.Config{Bare: s.bare, Log: s.log, Meter: s.cfg.Meter}, time.Now())
	if err != nil {
		s.log.Warn("xds: cannot create a metric of the service graph", "error", err)
	}
	return store
}

// Calls returns this server's part of the service graph.
func (s *Server) Calls() *callgraph.Store { return s.calls }

// followCalls makes the reports of a proxy count for the service graph, if its credential allows the identity that it claims.
func (s *Server) followCalls(ctx context.Context, p access.Principal, c *client, proxy *figures.Proxy) {
	name := workload.Name{Tenant: c.namespace.Tenant, Namespace: c.namespace.Namespace, Name: c.claim.service}
	switch {
	case s.entitlesGateway(&p, c):
		name = c.gatewayName()
	case name.Name == "" || !access.Require(ctx, p, assume(name)).Allow:
		return
	}
	proxy.Follower = s.calls.Reporter(name)
	proxy.Skipped = func() { s.calls.Skipped(name.Tenant, time.Now()) }
}

// bare returns the protocol of a port if its service has instances, and none of them is in the mesh.
func (s *Server) bare(k registry.ServiceKey, port string) (pb.Protocol, bool) {
	view := s.cfg.Views.View()
	if view == nil {
		return 0, false
	}
	v, ok := view.Service(k)
	if !ok || len(v.Instances) == 0 || v.Mesh.Any() {
		return 0, false
	}
	return v.Protocol(port)
}
