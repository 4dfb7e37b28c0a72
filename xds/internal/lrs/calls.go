package lrs

import (
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// callsFor is how long proxies keep reporting after a call of Calls.
const callsFor = 15 * time.Second

// Target is the part of a service that is in a drained place, or the rest.
type Target struct {
	Service registry.ServiceKey
	Drained bool
}

// Outcomes are finished calls per second. A gRPC status that corresponds to a 5xx response counts as a failure.
type Outcomes struct{ Succeeded, Failed float64 }

func (o Outcomes) plus(more Outcomes) Outcomes {
	return Outcomes{o.Succeeded + more.Succeeded, o.Failed + more.Failed}
}

// Calls returns the outcomes that proxies report for the namespaces with a drain. They report only while it is called.
func (s *Server) Calls() map[Target]Outcomes {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum, now := map[Target]Outcomes{}, time.Now()
	if !now.Before(s.callsUntil) {
		s.wake()
	}
	s.callsUntil = now.Add(callsFor)
	for _, r := range s.reports {
		if now.Before(r.expires) {
			for to, o := range r.calls {
				sum[to] = sum[to].plus(o)
			}
		}
	}
	return sum
}

// countsCalls excludes gRPC clients, which also report statuses such as NOT_FOUND as failures.
func (st *stream) countsCalls() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.envoy && time.Now().Before(st.callsUntil)
}

// needed reports whether the client must report, and returns a channel that is closed when it may have to start.
func (st *stream) needed() (bool, <-chan struct{}) {
	needed, changed := st.Needs(st.client)
	return needed || st.countsCalls(), changed
}

// callsOf returns the outcomes in a report that ratesOf has accepted.
func (c *Client) callsOf(v *registry.View, clusters []*endpointv3.ClusterStats, interval time.Duration) map[Target]Outcomes {
	calls := map[Target]Outcomes{}
	for _, stats := range clusters {
		k, counts, err := c.serviceOf(stats.GetClusterName())
		if _, exists := v.Service(k); err != nil || !counts || !exists {
			continue
		}
		drains, seconds := plan.DrainsIn(v, k.In()), max(stats.GetLoadReportInterval().AsDuration(), interval).Seconds()
		for _, l := range stats.GetUpstreamLocalityStats() {
			region, known := v.RegionNamed(l.GetLocality().GetRegion())
			if !known || drains == nil {
				continue
			}
			to := Target{k, drains[plan.Place{Alias: region.Alias}]+drains[plan.Place{Alias: region.Alias, Zone: l.GetLocality().GetZone()}] > 0}
			calls[to] = calls[to].plus(Outcomes{float64(l.GetTotalSuccessfulRequests()) / seconds, float64(l.GetTotalErrorRequests()) / seconds})
		}
	}
	return calls
}
