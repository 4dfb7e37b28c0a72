package lrs

import (
	"errors"
	"io"
	"strings"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

const (
	// maxRate is the most requests per second that one client can plausibly send to a service.
	maxRate = 1_000_000
	// silence is how long a client may send nothing when a message is due.
	silence = time.Minute
	// grace is how long a report counts after the next one was due.
	grace = 6 * time.Second
	// burst is the number of reports that may arrive at once after a stall.
	burst = 30
	// never is the interval of an idle Envoy.
	never = 365 * 24 * time.Hour
)

type stream struct {
	*Server
	grpc   lrsv3.LoadReportingService_StreamLoadStatsServer
	client Client
	envoy  bool // or a built-in proxy, which reports in the same way
	// expires is that of the last report.
	expires time.Time
}

func errStopping() error { return fault.New(fault.Unavailable, "this server is stopping") }

func (st *stream) serve() error {
	first, err := st.receive()
	if err != nil {
		return err
	}
	if st.client, err = st.cfg.Identify(st.grpc.Context(), first.GetNode()); err != nil {
		return err
	}
	agent := first.GetNode().GetUserAgentName()
	st.envoy = agent == "envoy" || agent == resources.BuiltinAgent
	defer st.leave()
	if st.count(st.client.Tenant, 1) > st.cfg.Streams {
		return fault.New(fault.Exhausted, "this server already receives load reports from %d clients of the tenant, which is the limit", st.cfg.Streams)
	}
	if err := st.idle(); err != nil {
		return err
	}
	if err := st.takeReports(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// leave keeps the last report of an Envoy until it expires, because Envoy takes 5 s to open the next stream.
func (st *stream) leave() {
	forget := func() {
		st.store(st, report{})
		st.count(st.client.Tenant, -1)
	}
	if left := time.Until(st.expires); st.envoy && left > 0 {
		time.AfterFunc(left, forget)
	} else {
		forget()
	}
}

// idle waits until the client's reports are needed.
func (st *stream) idle() error {
	needed, changed := st.needed()
	if !needed && st.envoy { // it would continue with the settings of its last stream
		if err := st.grpc.Send(&lrsv3.LoadStatsResponse{LoadReportingInterval: durationpb.New(never)}); err != nil {
			return err
		}
	}
	for ; !needed; needed, changed = st.needed() {
		select {
		case <-changed:
		case <-st.stopping:
			return errStopping()
		case <-st.grpc.Context().Done():
			return st.grpc.Context().Err()
		}
	}
	return nil
}

// receive returns the next message. If it gives up, the end of the stream ends its goroutine.
func (st *stream) receive() (*lrsv3.LoadStatsRequest, error) {
	m, done := &lrsv3.LoadStatsRequest{}, make(chan error, 1)
	go func() { done <- st.grpc.RecvMsg(m) }()
	select {
	case err := <-done:
		return m, err
	case <-st.stopping:
		return nil, errStopping()
	case <-time.After(silence):
		return nil, fault.New(fault.Deadline, "the client sent nothing for %s", silence)
	}
}

// takeReports ends the stream when its reports are no longer needed, because gRPC clients in Go read only the
// first response.
func (st *stream) takeReports() error {
	// The interval grows with the number of clients.
	interval := min(max(2*time.Second, time.Duration(st.count(st.client.Tenant, 0))*time.Millisecond), 5*time.Second)
	pace := rate.NewLimiter(1, burst)
	if err := st.grpc.Send(&lrsv3.LoadStatsResponse{SendAllClusters: true, LoadReportingInterval: durationpb.New(interval)}); err != nil {
		return err
	}
	for needed := true; needed; needed, _ = st.needed() {
		m, err := st.receive()
		if err != nil {
			return err
		}
		if !pace.Allow() {
			return fault.New(fault.Exhausted, "the client sends more than one load report per second")
		}
		rates, err := st.client.ratesOf(st.cfg.View(), m.GetClusterStats(), interval)
		if err != nil {
			return err
		}
		st.expires = time.Now().Add(interval + grace)
		next := report{rates: rates, expires: st.expires}
		if st.countsCalls() {
			next.calls = st.client.callsOf(st.cfg.View(), m.GetClusterStats(), interval)
		}
		st.store(st, next)
	}
	return nil
}

// ratesOf returns the requests per second in a report, for the services that have a capacity.
func (c *Client) ratesOf(v *registry.View, clusters []*endpointv3.ClusterStats, interval time.Duration) (map[registry.ServiceKey]float64, error) {
	rates := map[registry.ServiceKey]float64{}
	for _, stats := range clusters {
		var issued, finished float64
		for _, l := range stats.GetUpstreamLocalityStats() {
			issued += float64(l.GetTotalIssuedRequests())
			finished += float64(l.GetTotalSuccessfulRequests()) + float64(l.GetTotalErrorRequests())
		}
		if issued+finished == 0 {
			continue
		}
		k, counts, err := c.serviceOf(stats.GetClusterName())
		if err != nil {
			return nil, err
		}
		if _, exists := v.Service(k); !counts || !exists || plan.FailoverOf(v, k, "").Capacity == 0 {
			continue
		}
		if issued == 0 { // older gRPC clients do not count them
			issued = finished
		}
		if rates[k] += issued / max(stats.GetLoadReportInterval().AsDuration(), interval).Seconds(); rates[k] > maxRate {
			return nil, fault.New(fault.Invalid, "the client reports %.3g requests per second for service %q, and the limit is %d", rates[k], k.Name, maxRate)
		}
	}
	return rates, nil
}

// serviceOf returns the service of a cluster, unless the plan does not direct its requests.
func (c *Client) serviceOf(cluster string) (_ registry.ServiceKey, counts bool, _ error) {
	tenant, name := naming.CutTenant(cluster)
	if tenant != "" && !c.Serves(tenant) {
		return registry.ServiceKey{}, false, fault.New(fault.Denied, "the client reports load for tenant %s, which it does not serve", valid.Quote(tenant))
	}
	name, _ = ir.CutCopy(name)
	service, namespace, _, ok := naming.ParseName(envoyconf.ClusterName(name))
	if tenant == "" {
		tenant, ok = c.Tenant, ok && c.Calls(namespace)
	}
	pinned := strings.Contains(name, "@") // to one region
	return registry.ServiceOf(tenant, namespace, service), ok && !pinned && cluster != envoyconf.ServerClusterName, nil
}
