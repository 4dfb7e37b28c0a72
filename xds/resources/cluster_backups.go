package resources

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	prioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Envoy uses a backup only after it has ejected every primary. So a service with backups ejects an endpoint at its
// first connection error, and a request has enough retries to pass several of them.
const (
	backupRetries = 7
	// triesPerPriority is the number of attempts after which a request skips the priorities that it has tried,
	// although they still count as healthy.
	triesPerPriority = 4
)

// failOver sets how a cluster treats the endpoints that the proxy itself finds unhealthy.
func failOver(m *clusterv3.Cluster, c ir.Cluster) {
	if c.FailOpen { // the lowest threshold that Envoy can represent
		m.CommonLbConfig.HealthyPanicThreshold = &typev3.Percent{Value: 1}
	}
	if !c.Backups {
		return
	}
	p := c.Policies.Resilience
	if ejection(p) == nil && !p.GetProxyCheck().GetCloseConnections() { // one lost packet must not close all sessions
		m.OutlierDetection.ConsecutiveLocalOriginFailure = wrapperspb.UInt32(1)
	}
	if p.GetOutliers().GetMaxEjected() == 0 && !gradual(p) {
		m.OutlierDetection.MaxEjectionPercent = wrapperspb.UInt32(100)
	}
}

// toBackups returns the policies for a route to a service with backups. A policy that retries responses
// keeps the usual number of attempts.
func (usual retries) toBackups(p *pb.Retry) (retries, error) {
	if len(p.GetOn()) > 0 || p.GetHedge() {
		return usual, nil
	}
	priorities, err := envoyconf.Pack(&prioritiesv3.PreviousPrioritiesConfig{UpdateFrequency: triesPerPriority})
	extend := func(policy *routev3.RetryPolicy) *routev3.RetryPolicy {
		policy = proto.CloneOf(policy)
		policy.NumRetries = wrapperspb.UInt32(backupRetries)
		policy.RetryPriority = &routev3.RetryPolicy_RetryPriority{
			Name: prioritiesName, ConfigType: &routev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: priorities},
		}
		return policy
	}
	return retries{any: extend(usual.any), safe: extend(usual.safe), own: true}, err
}
