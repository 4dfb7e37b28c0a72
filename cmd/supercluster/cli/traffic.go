package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/xds/ir"
)

func (a *App) trafficCommand() *cobra.Command {
	return group("traffic", "What the region's proxies handle, and whether they have what was written",
		"  supercluster traffic top\n  supercluster traffic status", a.trafficTopCommand(), a.trafficStatusCommand())
}

// trafficBy are the values of --by.
var trafficBy = map[string]pb.TrafficBy{
	"service": pb.TrafficBy_TRAFFIC_BY_SERVICE, "route": pb.TrafficBy_TRAFFIC_BY_ROUTE, "proxy": pb.TrafficBy_TRAFFIC_BY_PROXY,
}

func (a *App) trafficTopCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "top", Short: "Show the busiest services, routes or proxies, again every second until interrupted",
		Long: `Show the busiest services, routes or proxies, again every second until interrupted.

Envoys report every 5 s what they handled, if ` + "`proxy bootstrap`" + ` of this version made their bootstrap.`,
		Example: "  supercluster traffic top\n  supercluster traffic top --by route\n  supercluster traffic top --by proxy --once -o json", Args: args(0, 0),
	}
	by := cmd.Flags().String("by", "service", "service, route or proxy")
	once := cmd.Flags().Bool("once", false, "show it once")
	limit := cmd.Flags().Uint32("limit", 30, "how many to show at most")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		kind, ok := trafficBy[*by]
		if !ok {
			return fault.Field("--by", "%q is not one of service, route, proxy", *by)
		}
		return a.poll(cmd, !*once, func(ctx context.Context, c *client) (*pb.ReadHeader, error) {
			r, err := c.proxies.ListTraffic(ctx, &pb.ListTrafficRequest{By: kind, Tenant: c.tenant, Namespace: c.namespace, Limit: *limit})
			if err != nil {
				return nil, err
			}
			if len(r.GetTraffic()) == 0 {
				if e, ok := fault.As(c.checkPlace(ctx, c.tenant)); ok {
					a.remark("warning: %s", e.Message)
				}
			}
			return nil, printList(a, r.GetTraffic(), func(t *table) { trafficTable(t, kind, r.GetTraffic()) })
		})
	}
	return cmd
}

func trafficTable(t *table, by pb.TrafficBy, all []*pb.Traffic) {
	t.header = []string{"SERVICE", "TENANT", "REQUESTS/S", "ERRORS", "P50", "P99", "ACTIVE", "HEALTHY"}
	switch by {
	case pb.TrafficBy_TRAFFIC_BY_ROUTE:
		t.header = append([]string{"ROUTE"}, t.header[1:6]...) // Envoy counts the rest for services alone
	case pb.TrafficBy_TRAFFIC_BY_PROXY:
		t.header = append([]string{"PROXY"}, t.header[1:7]...)
	}
	for _, x := range all {
		name := x.GetName()
		if by != pb.TrafficBy_TRAFFIC_BY_PROXY {
			name = ir.Name(name, x.GetNamespace(), x.GetPort())
		}
		cells := []string{
			name, x.GetTenant(), fmt.Sprintf("%.1f", x.GetRequestsPerSecond()), fmt.Sprintf("%.1f%%", x.GetErrorPercent()),
			latencyText(x.GetP50()), latencyText(x.GetP99()), utoa(x.GetActiveRequests()), backendsText(x),
		}
		t.add(cells[:len(t.header)]...)
	}
	if len(all) == 0 {
		t.note("no Envoy has reported a request: those with a bootstrap of the first release do not, make them a new one")
	}
}

func backendsText(x *pb.Traffic) string {
	if n := x.GetEjectedBackends(); n > 0 {
		return fmt.Sprintf("%d, %d ejected", x.GetHealthyBackends(), n)
	}
	return utoa(x.GetHealthyBackends())
}

func latencyText(d *durationpb.Duration) string {
	if d == nil {
		return "-"
	}
	if d.AsDuration() < 10*time.Millisecond {
		return d.AsDuration().Round(100 * time.Microsecond).String()
	}
	return d.AsDuration().Round(time.Millisecond).String()
}
