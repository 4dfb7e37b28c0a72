package node

import (
	"supercluster/api/connections"
	"supercluster/api/server"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/xds"
	"supercluster/xds/figures"
)

// makeXDS makes the xDS server, and the table of connections that it shares with the API.
func (p *process) makeXDS() error {
	c, t, all := p.config, p.telemetry, connections.Default()
	streams, err := streamLimit(c.XDS.MaxStreams, all)
	if err != nil {
		return err
	}
	p.connections = connections.NewTable(all, t.Log().With("part", "api"))
	cfg := xds.Config{
		Views: p.live, Reaches: p.reaches(), Domains: append([]string{c.DNS.Domain}, c.DNS.Aliases...), Region: c.Region, Node: c.Node,
		Secrets: p.secrets, Synced: p.synced, Recent: p.recent, Leaderless: p.region.Leaderless, Store: p.region,
		Level:     func() uint32 { return p.region.Status().FeatureLevel },
		Authority: p.mesh.CA, OpenProxy: p.openProxy, Connections: p.connections,
		Limits:  xds.Limits{Streams: streams, NewStreams: float64(c.XDS.NewStreamRate)},
		Figures: figures.Limits{Streams: max(streams, xds.DefaultStreams)},
		Log:     t.Log().With("part", "xds"), Meter: t.Meter("xds"), Tracer: t.Tracer("xds"),
	}
	if c.XDS.Rebalance {
		cfg.Nodes = p.region
	}
	p.xds = xds.New(cfg)
	p.connections.RejectProxiesUntil(p.xds.Ready)
	p.region.Handle(noderpc.StreamShare, p.xds.HandleLoad)
	return nil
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

// openProxy applies tenant quotas to xDS streams. Streams arrive through the API, so it is assembled.
func (p *process) openProxy(tenant string) (release func(), err error) {
	return p.api.OpenProxy(tenant)
}

// handleTenantLoad lets other nodes ask what a tenant uses on this one.
func (p *process) handleTenantLoad() {
	p.region.Handle(noderpc.TenantLoad, p.byAPI((*server.Server).HandleTenantLoad))
}
