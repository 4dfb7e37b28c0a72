package upstream

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Load returns the load of the named clusters, or of all, since the last call that covered them. It leaves out
// clusters and localities without requests.
func (s *Set) Load(clusters []string, all bool) (reports []*endpointv3.ClusterStats) {
	add := func(c *Cluster) {
		if report := c.load(); report != nil {
			reports = append(reports, report)
		}
	}
	if all {
		for _, c := range s.clusters.Range {
			add(c.(*Cluster))
		}
		return reports
	}
	for _, name := range clusters {
		if c := s.Get(name); c != nil {
			add(c)
		}
	}
	return reports
}

func (c *Cluster) load() *endpointv3.ClusterStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sums []*endpointv3.UpstreamLocalityStats
	var l *locality
	for _, e := range c.endpoints { // those of a locality are adjacent
		issued, succeeded, failed, active := e.issued.Swap(0), e.succeeded.Swap(0), e.failed.Swap(0), uint64(e.active.Load())
		if issued+succeeded+failed+active == 0 {
			continue
		}
		if l != e.member.locality {
			l = e.member.locality
			sums = append(sums, &endpointv3.UpstreamLocalityStats{
				Locality: &corev3.Locality{Region: l.region, Zone: l.zone, SubZone: l.subZone}, Priority: l.priority,
			})
		}
		sum := sums[len(sums)-1]
		sum.TotalIssuedRequests += issued
		sum.TotalSuccessfulRequests += succeeded
		sum.TotalErrorRequests += failed
		sum.TotalRequestsInProgress += active
	}
	since, dropped := c.reported, c.dropped.Swap(0)
	c.reported = c.set.tasks.now()
	if len(sums) == 0 && dropped == 0 {
		return nil
	}
	return &endpointv3.ClusterStats{
		ClusterName: c.name, UpstreamLocalityStats: sums, TotalDroppedRequests: dropped, LoadReportInterval: durationpb.New(c.reported - since),
	}
}
