package node

import (
	"time"

	"supercluster/api/connections"
	"supercluster/api/server"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/secrets/envelope"
	"supercluster/secrets/meshca"
	"supercluster/xds"
	"supercluster/xds/figures"
)

// newXDS creates the xDS server, and the table of connections that it shares with the API.
func newXDS(e env, key *envelope.Key, authority *meshca.Authority, api *pendingAPI, later *late) (*xds.Server, feature) {
	c, all := e.config, connections.Default()
	streams, err := streamLimit(c.XDS.MaxStreams, all)
	if err != nil {
		return nil, feature{err: err}
	}
	table := connections.NewTable(all, e.log("api"))
	cfg := xds.Config{
		Views: e.observed, Reaches: later, Domains: append([]string{c.DNS.Domain}, c.DNS.Aliases...), Region: c.Region, Node: c.Node,
		Copies: later, CanCommit: e.region.CanCommit,
		Secrets: key, Synced: e.synced, Recent: e.recent, Leaderless: e.region.Leaderless, Store: e.gated,
		Authority: authority, Connections: table,
		// Streams arrive through the API server, so it exists by then.
		OpenProxy: func(tenant string) (release func(), err error) { return api.server.OpenProxy(tenant) },
		Limits:    xds.Limits{Streams: streams, NewStreams: float64(c.XDS.NewStreamRate)},
		Figures:   figures.Limits{Streams: max(streams, xds.DefaultStreams)},
		Log:       e.log("xds"), Meter: e.meter("xds"), Tracer: e.telemetry.Tracer("xds"),
	}
	cfg.Limits.CatchUp = election.Of(e.region).Extend(time.Second, 0.5)
	if c.XDS.Rebalance {
		cfg.Nodes = e.region
	}
	s := xds.New(cfg)
	table.RejectProxiesUntil(s.Ready)
	return s, feature{
		parts: []lifecycle.Part{{Name: "xds", Run: s.Run, Ready: s.Published()}},
		rpcs: rpcs{
			noderpc.StreamShare:    s.HandleLoad,
			noderpc.ServiceGraph:   s.Calls().Handle,
			noderpc.TrafficHistory: api.handler((*server.Server).HandleTrafficHistory),
			noderpc.Proxies:        api.handler((*server.Server).HandleProxies),
			noderpc.Traffic:        api.handler((*server.Server).HandleTraffic),
			noderpc.Applied:        api.handler((*server.Server).HandleApplied),
			noderpc.Preview:        api.handler((*server.Server).HandlePreview),
		},
		api: func(c *server.Config) {
			c.Proxies, c.Mesh.Calls, c.Connections = s, s.Calls(), table
			c.ServerOptions, c.Codec = xds.ServerOptions(), xds.Codec()
		},
		services: s.Register,
	}
}

// streamLimit returns the limit of xDS streams for the value of xds.max-streams and the connections of the gRPC listener.
func streamLimit(configured, grpcConnections int) (int, error) {
	room := connections.ForProxies(grpcConnections)
	switch {
	case configured == 0:
		return min(xds.DefaultStreams, room), nil
	case configured > room:
		return 0, fault.New(fault.Invalid, "xds.max-streams: %d is more than the %d connections that proxies may have", configured, room).
			WithHint("lower it, or raise the open-file limit (ulimit -n, LimitNOFILE): proxies may use 35%% of it, and at most 57344 connections")
	}
	return configured, nil
}

// streamLimitWarnings reports an xds.max-streams that a start with the open-file limit of this process would reject.
// It is not an error, because the server may run on another machine, or under a service manager that sets another limit.
func streamLimitWarnings(configured int) []string {
	if _, err := streamLimit(configured, connections.Default()); err != nil {
		return []string{"the server will not start with the open-file limit of this shell: " + err.Error()}
	}
	return nil
}
