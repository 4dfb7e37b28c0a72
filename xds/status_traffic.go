package xds

import (
	"context"
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/figures"
	"supercluster/xds/ir"
)

// newFigures makes what takes the figures of Envoys.
func (s *Server) newFigures() *figures.Server {
	f, err := figures.New(figures.Config{Identify: s.reporter, Healthy: s.healthy, Busy: s.configuring, Limits: s.cfg.Figures, Meter: s.cfg.Meter})
	if err != nil {
		s.log.Warn("xds: cannot create a traffic metric", "error", err)
	}
	return f
}

// Traffic returns what the Envoys handle that are connected to this server, for figures.Merge.
func (s *Server) Traffic(by pb.TrafficBy) []*pb.Traffic { return s.figures.Traffic(by) }

// ResponsesSince returns the numbers of responses that this server's Envoys got from each service.
func (s *Server) ResponsesSince(from time.Time) []*pb.Traffic { return s.figures.Since(from) }

// TrafficHistory returns this server's part of the history of a service, route or proxy, for
// figures.MergeHistory.
func (s *Server) TrafficHistory(req *pb.GetTrafficHistoryRequest) *pb.GetTrafficHistoryResponse {
	return s.figures.History(req, time.Now())
}

// reporter says whose figures a stream brings. An Envoy sends them beside its discovery stream, and may say as much about itself.
func (s *Server) reporter(ctx context.Context, n *corev3.Node) (figures.Proxy, error) {
	c, p, err := s.authorizeReports(ctx, n)
	if err != nil {
		return figures.Proxy{}, err
	}
	in := c.namespace
	proxy := figures.Proxy{
		ID: c.id, Tenant: in.Tenant, Namespace: in.Namespace, Key: c.key, Sidecar: c.role == ir.RoleSidecar, Stats: c.dialect.Stats,
		Interval: c.statsInterval, Serves: func(tenant string) bool { return s.serves(c, tenant) },
	}
	s.followCalls(ctx, p, c, &proxy)
	return proxy, nil
}

// authorizeReports identifies the sender of metrics or load reports.
func (s *Server) authorizeReports(ctx context.Context, n *corev3.Node) (*client, access.Principal, error) {
	p := s.cfg.Authorize(ctx)
	c, err := identify(n, p, &s.limits)
	if err != nil {
		return nil, p, err
	}
	in := c.namespace
	if d := access.Require(ctx, p, c.discover(in.Namespace)); !d.Allow {
		return nil, p, fault.New(fault.Denied, "%q is not allowed to report metrics for tenant %q, namespace %q: %s", p.Name, in.Tenant, in.Namespace, d.Reason)
	}
	c.scope.uses = nil // only its xDS stream needs them
	return c, p, nil
}

// serves reports whether a client is a gateway that has hosts of another tenant.
func (s *Server) serves(c *client, tenant string) bool {
	view := s.cfg.Views.View()
	if view == nil || c.gateway == "" {
		return false
	}
	g, ok := view.Gateway(registry.GatewayKey{NamespaceKey: c.namespace, Name: c.gateway})
	return ok && admits(g.Message.GetProxies(), c) && slices.ContainsFunc(registry.ServedNamespaces(c.namespace, g.Message), func(in registry.NamespaceKey) bool {
		return in.Tenant == tenant
	})
}

// healthy counts the instances of a service that may get requests, those of other regions included.
func (s *Server) healthy(tenant, namespace, service string) int {
	view := s.cfg.Views.View()
	if view == nil {
		return 0
	}
	v, ok := view.Service(registry.ServiceKey{Tenant: tenant, Namespace: namespace, Name: service})
	if !ok {
		return 0
	}
	n := 0
	for _, i := range v.Instances {
		if !i.Instance.GetDraining() && (i.Health == pb.Health_HEALTH_PASSING || i.Health == pb.Health_HEALTH_WARNING) {
			n++
		}
	}
	return n
}
