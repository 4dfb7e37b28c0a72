package resources

import (
	"slices"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// What gRPC clients do not know they refuse, with the whole cluster or route. So they get only what those in Go, Python and
// Node honour; ir.IgnoredByGRPC says what that leaves out.

// endureGRPC applies a resilience policy to a cluster of gRPC clients.
func endureGRPC(m *clusterv3.Cluster, p *pb.Resilience) {
	if h := ir.HashOf(p); h.GetHeader() != "" || h.GetSource() {
		m.LbPolicy = clusterv3.Cluster_RING_HASH // for maglev, too: both keep requests on an endpoint
	}
	limits := m.GetCircuitBreakers().GetThresholds()[0]
	limits.MaxRequests = bounded(p.GetBounds().GetRequests(), limits.GetMaxRequests())
	if d := ejection(p); d.GetFailurePercentageThreshold() != nil {
		if proto.Size(p.GetBreaker()) > 0 {
			d.MaxEjectionPercent = wrapperspb.UInt32(100) // a gradual one is like any other here
		}
		m.OutlierDetection = &clusterv3.OutlierDetection{
			EnforcingSuccessRate:           wrapperspb.UInt32(0),
			EnforcingFailurePercentage:     d.GetEnforcingFailurePercentage(),
			FailurePercentageThreshold:     d.GetFailurePercentageThreshold(),
			FailurePercentageRequestVolume: d.GetFailurePercentageRequestVolume(),
			FailurePercentageMinimumHosts:  d.GetFailurePercentageMinimumHosts(),
			MaxEjectionPercent:             d.GetMaxEjectionPercent(),
			Interval:                       durationpb.New(time.Second),
			BaseEjectionTime:               d.GetBaseEjectionTime(),
			MaxEjectionTime:                d.GetMaxEjectionTime(),
		}
	}
}

// tryGRPC applies a resilience policy to the calls of gRPC clients.
func tryGRPC(action *routev3.RouteAction, r ir.Route) {
	action.HashPolicy = channelHash(r.Hashes())
	if total := limits(r).GetTotal(); total.AsDuration() > 0 {
		action.MaxStreamDuration = &routev3.RouteAction_MaxStreamDuration{MaxStreamDuration: total}
	}
	retry := r.Policies.Resilience.GetRetry()
	attempts := uint32(maxTries)
	if retry != nil && retry.Attempts != nil {
		attempts = retry.GetAttempts()
	}
	if _, on := statuses(retry); len(on) > 0 && attempts > 0 {
		action.RetryPolicy = &routev3.RetryPolicy{
			RetryOn: strings.Join(on, ","), NumRetries: wrapperspb.UInt32(attempts), RetryBackOff: backOff(retry),
		}
	}
}

// channelHash returns what keeps the calls of gRPC clients on one endpoint. A cookie does not.
func channelHash(hashes []*pb.Hash) []*routev3.RouteAction_HashPolicy {
	all := byHeaders(hashes)
	if slices.ContainsFunc(hashes, (*pb.Hash).GetSource) { // the client is the source
		all = append(all, &routev3.RouteAction_HashPolicy{
			PolicySpecifier: &routev3.RouteAction_HashPolicy_FilterState_{FilterState: &routev3.RouteAction_HashPolicy_FilterState{Key: "io.grpc.channel_id"}},
		})
	}
	return all
}
