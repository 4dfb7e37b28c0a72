package drain

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/election"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/xds/figures"
)

const (
	// baseline is the period before a drain with which its responses are compared.
	baseline = time.Minute
	// nodeTimeout is how long the traffic of another node is waited for.
	nodeTimeout = 500 * time.Millisecond
)

// The payloads of noderpc.DrainSample.
const (
	askRates    = "rates"    // responses per second, and in `requests_per_second` the load that clients report
	askBaseline = "baseline" // numbers of responses
	askCalls    = "calls"    // askRates, and rows with the ports below
)

// These mark the rows of Proxies.DrainCalls. No real port has such a name.
const drainedPort, otherPort = "@drained", "@other"

// HandleSample answers noderpc.DrainSample.
func (c *Controller) HandleSample(_ context.Context, _ string, payload []byte) ([]byte, error) {
	return encode(&pb.ListTrafficResponse{Traffic: c.ownSample(string(payload))})
}

func (c *Controller) ownSample(question string) []*pb.Traffic {
	if question == askBaseline {
		return c.cfg.Proxies.ResponsesSince(time.Now().Add(-baseline))
	}
	all := c.cfg.Proxies.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE)
	for k, rate := range c.cfg.Proxies.Rates() {
		all = append(all, &pb.Traffic{Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name, RequestsPerSecond: rate})
	}
	if question != askCalls {
		return all
	}
	drained, others := c.cfg.Proxies.DrainCalls()
	for port, rows := range map[string][]*pb.Traffic{drainedPort: drained, otherPort: others} {
		for _, t := range rows {
			if mayUseGRPC(c.cfg.Views.View(), registry.ServiceOf(t.GetTenant(), t.GetNamespace(), t.GetName())) {
				t.Port, all = port, append(all, t)
			}
		}
	}
	return all
}

type summaries = map[registry.ServiceKey]*pb.ResponseSummary

// sample is the traffic of the callers in this region.
type sample struct {
	responses, drainedCalls, otherCalls summaries
	// ejected is the largest fraction of a service's healthy endpoints that a proxy has ejected.
	load, ejected map[registry.ServiceKey]float64
	// active is the number of open requests.
	active map[registry.ServiceKey]uint64
}

// rate prefers the load reports, which include gRPC clients, but exist only for services with a capacity.
func (s sample) rate(k registry.ServiceKey) float64 {
	return max(s.load[k], s.responses[k].GetResponses())
}

// sample adds up the traffic of the nodes that respond. The proxies of the others soon report to these.
func (c *Controller) sample(ctx context.Context, question string) sample {
	ctx, cancel := context.WithTimeout(ctx, election.Of(c.cfg.Region).Extend(nodeTimeout, 0.25))
	defer cancel()
	nodes := c.cfg.Region.Alive()
	parts := make([][]*pb.Traffic, len(nodes))
	var all sync.WaitGroup
	for n, node := range nodes {
		if node == c.cfg.Node {
			continue
		}
		all.Go(func() {
			part := &pb.ListTrafficResponse{}
			if body, err := c.cfg.Region.Call(ctx, node, noderpc.DrainSample, []byte(question)); err == nil && proto.Unmarshal(body, part) == nil {
				parts[n] = part.GetTraffic()
			}
		})
	}
	all.Wait()
	return sampleOf(append(parts, c.ownSample(question))...)
}

func sampleOf(parts ...[]*pb.Traffic) sample {
	s := sample{
		responses: summaries{}, drainedCalls: summaries{}, otherCalls: summaries{},
		load: map[registry.ServiceKey]float64{}, ejected: map[registry.ServiceKey]float64{}, active: map[registry.ServiceKey]uint64{},
	}
	for _, part := range parts {
		for _, t := range part {
			k, one := registry.ServiceOf(t.GetTenant(), t.GetNamespace(), t.GetName()), &pb.ResponseSummary{Times: t.GetTimes()}
			for _, n := range t.GetAnswers() {
				one.Responses, one.Errors = one.GetResponses()+n, n // 5xx is the last class
			}
			switch t.GetPort() {
			case drainedPort:
				s.drainedCalls[k] = add(s.drainedCalls[k], one, 1)
			case otherPort:
				s.otherCalls[k] = add(s.otherCalls[k], one, 1)
			default:
				s.responses[k], s.load[k] = add(s.responses[k], one, 1), s.load[k]+t.GetRequestsPerSecond()
				s.active[k] += t.GetActiveRequests()
				s.ejected[k] = max(s.ejected[k], float64(t.GetEjectedBackends())/float64(max(t.GetHealthyBackends(), 1)))
			}
		}
	}
	return s
}

// add returns sum plus a multiple of more. Both may be nil.
func add(sum, more *pb.ResponseSummary, factor float64) *pb.ResponseSummary {
	if more.GetResponses() == 0 {
		return sum
	}
	times := make([]float64, max(len(sum.GetTimes()), len(more.GetTimes())))
	copy(times, sum.GetTimes())
	for n, count := range more.GetTimes() {
		times[n] += factor * count
	}
	return &pb.ResponseSummary{Responses: sum.GetResponses() + factor*more.GetResponses(), Errors: sum.GetErrors() + factor*more.GetErrors(), Times: times}
}

// conclude replaces the buckets of a summary, which may be nil, with their percentiles.
func conclude(s *pb.ResponseSummary) {
	if s != nil {
		row := figures.Merge([]*pb.Traffic{{Times: s.GetTimes()}})[0]
		s.P50, s.P99, s.Times = row.GetP50(), row.GetP99(), nil
	}
}
