package lrs

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

var (
	web   = registry.ServiceOf("", "", "web")
	proxy = Client{ID: "edge", Tenant: "default", Serves: func(string) bool { return false }, Calls: func(string) bool { return true }}
)

// withCapacity returns a view in which the service web has a capacity, and db has none.
func withCapacity() *registry.View {
	policy, _ := proto.Marshal(&pb.FailoverPolicy{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}, Capacity: proto.Float64(1)})
	key := func(kind record.Kind, name string) record.Key {
		return record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Name: name}
	}
	return registry.Build("dc1", record.Positions{}, slices.Values([]record.Record{
		{Key: record.Key{Kind: record.KindTenant, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		{Key: record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		{Key: key(record.KindService, "db")},
		{Key: key(record.KindService, "web")},
		{Key: key(record.KindFailover, "web"), Value: policy},
	}))
}

func issued(requests uint64, clusters ...string) (all []*endpointv3.ClusterStats) {
	for _, name := range clusters {
		all = append(all, &endpointv3.ClusterStats{ClusterName: name, UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{{TotalIssuedRequests: requests}}})
	}
	return all
}

func TestRatesOf(t *testing.T) {
	v := withCapacity()
	if got, err := proxy.ratesOf(v, issued(20, "web", "web.default.admin", "web.default.admin@dc2", "db", "nobody"), 2*time.Second); err != nil || len(got) != 1 || got[web] != 20 {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := proxy.ratesOf(v, issued(1<<63, "web"), time.Second); !fault.Is(err, fault.Invalid) {
		t.Errorf("absurd load: %v", err)
	}
	stranger, limited := proxy, proxy
	stranger.Tenant, limited.Calls = "other", func(string) bool { return false }
	if _, err := stranger.ratesOf(v, issued(1, "default~web"), time.Second); !fault.Is(err, fault.Denied) {
		t.Errorf("load for another tenant: %v", err)
	}
	for _, c := range []Client{stranger, limited} {
		if got, _ := c.ratesOf(v, issued(1, "web"), time.Second); len(got) > 0 {
			t.Errorf("a client that cannot call the service adds %v", got)
		}
	}
}

// envoy is the client's end of a stream.
type envoy struct {
	lrsv3.LoadReportingService_StreamLoadStatsServer
	t         *testing.T
	requests  chan *lrsv3.LoadStatsRequest
	responses chan *lrsv3.LoadStatsResponse
	ended     chan error
}

func (e *envoy) Context() context.Context { return e.t.Context() }

func (e *envoy) Send(m *lrsv3.LoadStatsResponse) error {
	e.responses <- m
	return nil
}

func (e *envoy) RecvMsg(m any) error {
	select {
	case next := <-e.requests:
		proto.Merge(m.(proto.Message), next)
		return nil
	case <-e.Context().Done():
		return fmt.Errorf("receive: %w", e.Context().Err())
	}
}

func connect(t *testing.T, s *Server) *envoy {
	e := &envoy{t: t, requests: make(chan *lrsv3.LoadStatsRequest), responses: make(chan *lrsv3.LoadStatsResponse), ended: make(chan error, 1)}
	go func() { e.ended <- s.StreamLoadStats(e) }()
	e.requests <- &lrsv3.LoadStatsRequest{Node: &corev3.Node{UserAgentName: "envoy"}}
	return e
}

func TestStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		v := withCapacity()
		s := New(Config{
			Identify: func(context.Context, *corev3.Node) (Client, error) { return proxy, nil },
			View:     func() *registry.View { return v }, Streams: 1, Log: slog.New(slog.DiscardHandler),
		})
		e := connect(t, s)
		if r := <-e.responses; r.GetSendAllClusters() || r.GetLoadReportingInterval().AsDuration() < time.Hour {
			t.Errorf("without a capacity: %v", r)
		}
		if err := <-connect(t, s).ended; !fault.Is(err, fault.Exhausted) {
			t.Errorf("a stream above the limit: %v", err)
		}
		s.Step(v, registry.Changes{})
		if r := <-e.responses; !r.GetSendAllClusters() {
			t.Errorf("with a capacity: %v", r)
		}
		e.requests <- &lrsv3.LoadStatsRequest{ClusterStats: issued(20, "web")}
		if synctest.Wait(); s.Rates()[web] != 10 {
			t.Errorf("got the rates %v", s.Rates())
		}
		if err := <-e.ended; !fault.Is(err, fault.Deadline) || len(s.Rates())+len(s.open) > 0 {
			t.Errorf("a silent client ends with %v, and leaves %v and %v", err, s.Rates(), s.open)
		}
	})
}

func TestCalls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		v := registry.WithDrains(withCapacity(), []*pb.Drain{{Zone: "a", Percent: 50, AllNamespaces: true}})
		s := New(Config{
			Identify: func(context.Context, *corev3.Node) (Client, error) { return proxy, nil },
			View:     func() *registry.View { return v }, Streams: 1, Log: slog.New(slog.DiscardHandler),
		})
		e, db := connect(t, s), registry.ServiceOf("", "", "db")
		<-e.responses
		s.Calls()
		if r := <-e.responses; !r.GetSendAllClusters() {
			t.Errorf("during a drain: %v", r)
		}
		stats := &endpointv3.ClusterStats{ClusterName: "db", UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{
			{Locality: &corev3.Locality{Region: "dc1", Zone: "a"}, TotalSuccessfulRequests: 20},
			{Locality: &corev3.Locality{Region: "dc1", Zone: "b"}, TotalSuccessfulRequests: 4, TotalErrorRequests: 16},
		}}
		e.requests <- &lrsv3.LoadStatsRequest{ClusterStats: []*endpointv3.ClusterStats{stats}}
		synctest.Wait()
		if got := s.Calls(); got[Target{db, true}] != (Outcomes{10, 0}) || got[Target{db, false}] != (Outcomes{2, 8}) {
			t.Errorf("got %v", got)
		}
		time.Sleep(callsFor) // virtual
		e.requests <- &lrsv3.LoadStatsRequest{}
		if err := <-e.ended; err != nil {
			t.Errorf("after the drain, the stream ends with %v", err)
		}
	})
}
