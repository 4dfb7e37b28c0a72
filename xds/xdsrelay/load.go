package xdsrelay

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/xds/xdsconn"
)

// StreamLoadStats passes the load reports of one client to a server of the own region, since another region would count the load
// as that of its own callers. The stream ends with that of the server, because some clients read only the first response.
func (r *Relay) StreamLoadStats(local lrsv3.LoadReportingService_StreamLoadStatsServer) error {
	ctx, first, reports, err := accept(r, local, local.Recv)
	if err != nil {
		return err
	}
	node, err := r.nodeOf(first.GetNode())
	if err != nil {
		return r.reject(first.GetNode().GetId(), err)
	}
	first = &lrsv3.LoadStatsRequest{Node: node, ClusterStats: first.GetClusterStats()}
	var connected atomic.Bool
	for next, err := range r.cfg.Dialer.Round(ctx, r.cfg.Servers[:1], rand.N(1<<16), connected.Load) { //nolint:gosec // it only spreads load
		if err == nil {
			connected.Store(true)
			return r.connect(ctx, next.Server, func(ctx context.Context, l *link) error { return passLoad(ctx, l, local, first, reports) })
		}
	}
	return status.Errorf(codes.Unavailable, "no server of region %q responds", r.cfg.Region)
}

func passLoad(
	ctx context.Context, l *link, local lrsv3.LoadReportingService_StreamLoadStatsServer,
	first *lrsv3.LoadStatsRequest, reports <-chan *lrsv3.LoadStatsRequest,
) error {
	upstream, err := lrsv3.NewLoadReportingServiceClient(l.conn).StreamLoadStats(ctx)
	if err != nil {
		return err
	}
	responses := make(chan *lrsv3.LoadStatsResponse)
	l.run(func() error { return xdsconn.Receive(ctx, upstream.Recv, responses) })
	for err = sent(upstream.Send(first)); err == nil; {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case m := <-reports:
			err = sent(upstream.Send(&lrsv3.LoadStatsRequest{ClusterStats: m.GetClusterStats()}))
		case m := <-responses:
			err = local.Send(m)
		}
	}
	return err
}
