package config

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/xds/resources"
	"supercluster/xds/xdsconn"
)

// statsPerMessage keeps the messages of a large report below the server's size limit.
const statsPerMessage = 2000

// collectStats takes a report in each interval. It replaces one that no server has accepted, since
// counts from a longer time would show as a peak.
func (c *Client) collectStats(ctx context.Context) {
	for lifecycle.Sleep(ctx, cmp.Or(c.source.ReportInterval, c.source.Bootstrap.StatsInterval, resources.DefaultStatsInterval)) {
		select {
		case <-c.reports:
		default:
		}
		c.reports <- c.state.to.Stats.Report(time.Now())
	}
}

// keepReporting opens a stream of reports again whenever it ends.
func (c *Client) keepReporting(ctx context.Context, what string, conn *grpc.ClientConn, send func(context.Context, *grpc.ClientConn) error) {
	backoff := retry.Backoff{First: time.Second, Max: 5 * time.Second}
	logged := codes.OK
	for {
		err := send(ctx, conn)
		if !lifecycle.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return
		}
		if err != nil && !errors.Is(err, io.EOF) && status.Code(err) != logged {
			logged = status.Code(err)
			c.log.Warn("cannot send reports to the server", "reports", what, "error", err)
		}
	}
}

func (c *Client) sendStats(ctx context.Context, conn *grpc.ClientConn) error {
	stream, err := metricsv3.NewMetricsServiceClient(conn).StreamMetrics(ctx)
	if err != nil {
		return err
	}
	id := &metricsv3.StreamMetricsMessage_Identifier{Node: c.node}
	for {
		select {
		case <-ctx.Done():
			return nil
		case report := <-c.reports:
			for part := range slices.Chunk(report, statsPerMessage) {
				if stream.Send(&metricsv3.StreamMetricsMessage{Identifier: id, EnvoyMetrics: part}) != nil {
					_, err := stream.CloseAndRecv()
					return err
				}
				id = nil
			}
		}
	}
}

// sendLoad reports the load of the clusters that the server asks for.
func (c *Client) sendLoad(ctx context.Context, conn *grpc.ClientConn) error {
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	stream, err := lrsv3.NewLoadReportingServiceClient(conn).StreamLoadStats(ctx)
	if err != nil {
		return err
	}
	responses := make(chan *lrsv3.LoadStatsResponse)
	receiving.Go(func() { end(xdsconn.Receive(ctx, stream.Recv, responses)) })
	var asked *lrsv3.LoadStatsResponse
	var due <-chan time.Time
	clusters := c.state.to.Clusters
	for err = stream.Send(&lrsv3.LoadStatsRequest{Node: c.node}); err == nil || errors.Is(err, io.EOF); {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case asked = <-responses:
			clusters.Load(asked.GetClusters(), asked.GetSendAllClusters()) // starts the interval
		case <-due:
			err = stream.Send(&lrsv3.LoadStatsRequest{ClusterStats: clusters.Load(asked.GetClusters(), asked.GetSendAllClusters())})
		}
		due = time.After(max(asked.GetLoadReportingInterval().AsDuration(), time.Second))
	}
	return err
}
