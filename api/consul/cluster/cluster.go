// Package cluster serves the endpoints of the Consul API that describe the servers and the workload CA,
// and the errors of the endpoints that are not supported. They only read.
//
// All endpoints are safe for concurrent use.
package cluster

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/meshca"
)

// Config holds the dependencies of the endpoints.
type Config struct {
	Region  core.Region
	Servers func() []wire.Server
	// Agents lists the local agents that the caller of a request may see.
	Agents func(context.Context, *endpoint.Request) ([]wire.Member, error)
	// Datacenter is the name of the region, and Version that of this program.
	Datacenter, Version string
	// CA is nil if the node cannot issue workload certificates.
	CA *meshca.Authority
	// Metrics serves the metrics in Prometheus' format. It may be nil.
	Metrics http.Handler
}

type cluster struct{ Config }

type handler = func(context.Context, *endpoint.Request) (endpoint.Response, error)

// Endpoints returns the endpoints.
func Endpoints(cfg Config) []endpoint.Endpoint {
	c := &cluster{cfg}
	row := func(name string, kind access.Thing) rpc.Method {
		return rpc.Row(name, access.VerbGet, kind, core.ClassRead, rpc.Small, slog.LevelDebug)
	}
	get := func(path string, row rpc.Method, handle handler) endpoint.Endpoint {
		return endpoint.Endpoint{Verb: http.MethodGet, Path: path, Row: row, Handle: handle}
	}
	// As in Consul, the status needs no token: load balancers and client libraries use it as a health check.
	public := func(name string) rpc.Method {
		return rpc.Row(name, access.VerbGet, access.Part("health"), core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth()
	}
	anyRole := func(name string) rpc.Method { return row(name, access.KindCluster).OrAnyRole().OrAnyGrant() }
	operatorRow := func(name string) rpc.Method {
		return row(name, access.KindCluster).OrOn(access.VerbGet, access.KindConsulACL)
	}
	return slices.Concat([]endpoint.Endpoint{
		get("/v1/status/leader", public("StatusLeader"), c.leader),
		get("/v1/status/peers", public("StatusPeers"), c.peers),
		get("/v1/agent/self", anyRole("AgentSelf"), c.self),
		get("/v1/agent/members", anyRole("AgentMembers"), c.members),
		get("/v1/agent/version", anyRole("AgentVersion"), c.version),
		get("/v1/agent/host", row("AgentHost", access.KindCluster), regionWide(host)),
		get("/v1/agent/metrics", row("AgentMetrics", access.KindCluster), regionWide(c.metrics)),
		get("/v1/agent/connect/ca/roots", row("CARoots", access.KindSelf), c.roots),
		get("/v1/connect/ca/roots", row("CARoots", access.KindSelf), c.roots),
		get("/v1/coordinate/datacenters", anyRole("Coordinates"), c.datacenterCoordinates),
		get("/v1/coordinate/nodes", anyRole("Coordinates"), noCoordinates(http.StatusOK)),
		get("/v1/coordinate/node/", anyRole("Coordinates"), noCoordinates(http.StatusNotFound)),
		get("/v1/operator/raft/configuration", operatorRow("RaftConfiguration"), forOperators(c.raftConfiguration)),
		get("/v1/operator/autopilot/health", operatorRow("AutopilotHealth"), forOperators(c.autopilotHealth)),
	}, unsupportedEndpoints(rpc.Row("Unsupported", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Batch, slog.LevelDebug)))
}

// regionWide admits only callers who may read the cluster.
func regionWide(next handler) handler {
	return func(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
		if err := r.Caller.Decide(access.Request{Verb: access.VerbGet, Kind: access.KindCluster}); err != nil {
			return endpoint.Response{}, err
		}
		return next(ctx, r)
	}
}

// forOperators is regionWide that also admits the Consul tokens of the tenant default that have the rule operator.
func forOperators(next handler) handler {
	return func(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
		if !r.HasConsulToken() || r.Namespace.Tenant != registry.NamespaceOf("", "").Tenant {
			return regionWide(next)(ctx, r)
		}
		if err := r.RequireRule(access.VerbGet, consulacl.NameOperator); err != nil {
			return endpoint.Response{}, err
		}
		return next(ctx, r)
	}
}

func raftAddress(s *wire.Server) string { return net.JoinHostPort(s.Address, strconv.Itoa(s.Port)) }

// leaderAddress returns "" if there is no leader.
func leaderAddress(servers []wire.Server) string {
	if i := slices.IndexFunc(servers, func(s wire.Server) bool { return s.Leader }); i >= 0 {
		return raftAddress(&servers[i])
	}
	return ""
}

func (c *cluster) leader(context.Context, *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Value: leaderAddress(c.Servers())}, nil
}

func (c *cluster) peers(context.Context, *endpoint.Request) (endpoint.Response, error) {
	peers := []string{}
	for _, s := range c.Servers() {
		if s.Voter {
			peers = append(peers, raftAddress(&s))
		}
	}
	return endpoint.Response{Value: peers}, nil
}

// datacenterCoordinates lists this region. Network coordinates are not measured.
func (c *cluster) datacenterCoordinates(context.Context, *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Value: []map[string]any{{"Datacenter": c.Datacenter, "AreaID": "wan", "Coordinates": []any{}}}}, nil
}

// noCoordinates responds as Consul does for nodes whose coordinates it has not measured.
func noCoordinates(status int) handler {
	return func(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
		return r.Block(ctx, func() (endpoint.Response, <-chan struct{}, error) {
			res := endpoint.Response{Status: status, Index: 1}
			if status == http.StatusOK {
				res.Value = []any{}
			}
			return res, nil, nil
		})
	}
}
