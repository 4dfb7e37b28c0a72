package xds

import (
	"context"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/internal/lrs"
	"supercluster/xds/ir"
)

// Rates returns the requests per second that this server's clients send to each service with a capacity.
func (s *Server) Rates() map[registry.ServiceKey]float64 { return s.reports.Rates() }

// DrainCalls returns the calls per second of this server's proxies to drained places and to the others. The answers of a
// row are the successful calls and the failed ones. Proxies report them only while this method is called every few seconds.
func (s *Server) DrainCalls() (drained, others []*pb.Traffic) {
	for to, o := range s.reports.Calls() {
		k := to.Service
		row := &pb.Traffic{Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name, Answers: []float64{o.Succeeded, o.Failed}}
		if to.Drained {
			drained = append(drained, row)
		} else {
			others = append(others, row)
		}
	}
	return drained, others
}

func (s *Server) loadClient(c *client) lrs.Client {
	return lrs.Client{ID: printable(c.id, s.limits.NodeIDBytes), Tenant: c.namespace.Tenant, Serves: func(tenant string) bool { return s.serves(c, tenant) }}
}

// loadReporter authorizes a stream of load reports. It counts for the namespaces that the client may discover.
func (s *Server) loadReporter(ctx context.Context, n *corev3.Node) (lrs.Client, error) {
	c, p, err := s.authorizeReports(ctx, n)
	if err != nil {
		return lrs.Client{}, err
	}
	reporter := s.loadClient(c)
	reporter.Calls = func(namespace string) bool {
		return p.Identity == nil || s.serves(c, c.namespace.Tenant) || p.Allows(c.discover(namespace))
	}
	return reporter, nil
}

// loadWarnings names an Envoy whose requests are missing from the plans of its tenant.
func (s *Server) loadWarnings(c *client) []string {
	if c.reportsLoad || c.role == ir.RoleGRPC || c.role == ir.RoleMeshGateway {
		return nil
	}
	if needed, _ := s.reports.Needs(s.loadClient(c)); !needed {
		return nil
	}
	return []string{"its bootstrap sends no load, so the capacity of failover policies does not count its requests: generate the bootstrap again"}
}
