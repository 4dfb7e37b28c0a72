package callgraph

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/envoystats"
	"supercluster/xds/figures"
	"supercluster/xds/resources"
)

// What a Reporter remembers makes no difference while edges expire, limits are reached and services join the mesh.
func TestReporter_AgreesWithParsingEachReport(t *testing.T) {
	named := []envoystats.Stat{
		{Name: from("a")},
		{Name: from("b")},
		{Name: from("a", "End", "denied", "rule", "-", "-")},
		{Name: "server.live"},
		{Name: "cluster.db/shop.upstream_rq_2xx"},
		{Name: "cluster.db/shop.upstream_rq_active"},
		{Name: "cluster.db/shop/admin.upstream_rq_active"},
	}
	for seed := range uint64(10) {
		r, now, protocol := rand.New(rand.NewPCG(seed, 0)), epoch, pb.Protocol_PROTOCOL_HTTP
		cfg := Config{Limits: Limits{All: 3, Named: 1}, Bare: func(registry.ServiceKey, string) (pb.Protocol, bool) { return protocol, protocol != 0 }}
		cached, parsed := newStore(t, cfg), newStore(t, cfg)
		reporter := cached.Reporter(service("web"))
		reporter.Resolve(named)
		for n := range 200 {
			if now = now.Add(time.Second << r.IntN(18)); r.IntN(10) == 0 {
				protocol = pb.Protocol(r.IntN(3))
				cached.Changed(registry.Changes{Services: map[registry.ServiceKey]struct{}{{Tenant: "acme", Namespace: "shop", Name: "db"}: {}}})
			}
			values := make([]envoystats.Stat, len(named))
			for i := range values {
				values[i].Counter = float64(max(0, r.IntN(8)-5))
				named[i].Counter = values[i].Counter
			}
			reporter.Add(values, 5*time.Second, now)
			parsed.Add(service("web"), named, 5*time.Second, now)
			if got, want := graphOf(MaxWindow, now, cached), graphOf(MaxWindow, now, parsed); !proto.Equal(got, want) || !reflect.DeepEqual(cached.totals, parsed.totals) {
				t.Fatalf("seed %d, report %d: got %v, want %v", seed, n, got, want)
			}
		}
	}
}

// sidecarReport is that of a sidecar with 20 callers that calls 20 services, in two frames.
func sidecarReport(t *testing.T, at int64) mem.BufferSlice {
	t.Helper()
	return reportAbout(t, at, rand.New(rand.NewPCG(1, 2)).Perm(20))
}

func reportAbout(t testing.TB, at int64, services []int) mem.BufferSlice {
	t.Helper()
	count := &dto.Metric{TimestampMs: &at, Counter: &dto.Counter{Value: proto.Float64(1)}}
	times := &dto.Metric{TimestampMs: &at, Histogram: &dto.Histogram{SampleCount: proto.Uint64(1)}}
	for _, bound := range resources.FigureBounds {
		times.Histogram.Bucket = append(times.Histogram.Bucket, &dto.Bucket{UpperBound: &bound, CumulativeCount: proto.Uint64(1)})
	}
	var m metricsv3.StreamMetricsMessage
	add := func(name string, metric *dto.Metric) {
		m.EnvoyMetrics = append(m.EnvoyMetrics, &dto.MetricFamily{Name: &name, Metric: []*dto.Metric{metric}})
	}
	for _, i := range services {
		name := fmt.Sprint("s", i)
		add("server."+name, count)
		add("cluster."+name+".upstream_rq_2xx", count)
		add("cluster."+name+".upstream_rq_time", times)
		add("listener.calls.timed.PROTOCOL_HTTP.call."+service(name).ID("one.test")+".upstream_rq_time", times)
	}
	encoded, err := proto.Marshal(&m)
	if err != nil {
		t.Fatal(err)
	}
	return mem.BufferSlice{mem.SliceBuffer(encoded[:1000]), mem.SliceBuffer(encoded[1000:])}
}

type reportStream struct {
	metricsv3.MetricsService_StreamMetricsServer
	receive func(*figures.Report) error
}

func (reportStream) Context() context.Context { return context.Background() }
func (s reportStream) RecvMsg(m any) error    { return s.receive(m.(*figures.Report)) }

// It covers a report from the codec to the traffic figures and the service graph. The index must fit into 100
// entries, so that the default limit has room for 15,000 such sidecars.
func TestAllocations_StatisticsReport(t *testing.T) {
	const warmUp, reports, maxAllocations, maxBytes = 200, 500, 3, 512
	store := newStore(t, Config{Bare: func(registry.ServiceKey, string) (pb.Protocol, bool) { return pb.Protocol_PROTOCOL_HTTP, true }})
	server, err := figures.New(figures.Config{Limits: figures.Limits{Messages: 1e6, Indexed: 100}, Identify: func(context.Context, *corev3.Node) (figures.Proxy, error) {
		return figures.Proxy{ID: "web-0", Tenant: "acme", Namespace: "shop", Follower: store.Reporter(service("web"))}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.End()
	var before, after runtime.MemStats
	messages, n := []mem.BufferSlice{sidecarReport(t, 5000), sidecarReport(t, 10_000)}, 0
	err = server.StreamMetrics(reportStream{receive: func(r *figures.Report) error {
		switch n {
		case warmUp:
			runtime.ReadMemStats(&before)
		case warmUp + reports:
			runtime.ReadMemStats(&after)
			return io.EOF
		}
		r.Hold(messages[n%2])
		n++
		return nil
	}})
	if edges := graphOf(time.Hour, time.Now(), store).GetEdges(); err != nil || len(edges) != 40 || edges[0].GetAllowed() != warmUp+reports {
		t.Fatalf("edges %v: %v", edges, err)
	}
	allocations, bytes := (after.Mallocs-before.Mallocs)/reports, (after.TotalAlloc-before.TotalAlloc)/reports
	t.Logf("a report takes %d allocations and %d bytes", allocations, bytes)
	if allocations > maxAllocations || bytes > maxBytes {
		t.Errorf("the ceilings are %d allocations and %d bytes", maxAllocations, maxBytes)
	}
}

func TestReporter_CountsWhatItKeeps(t *testing.T) {
	stats, err := new(envoystats.Decoder).Decode(sidecarReport(t, 5000).Materialize())
	if err != nil {
		t.Fatal(err)
	}
	r := newStore(t, Config{}).Reporter(service("web"))
	if entries := r.Resolve(stats); len(r.links) == 0 || entries <= len(r.links) {
		t.Errorf("%d entries for %d links and %d positions", entries, len(r.links), len(r.positions))
	}
	if entries := r.Resolve(nil); entries+cap(r.links)+cap(r.positions)+len(r.rules) != 0 {
		t.Errorf("%d entries without statistics: %+v", entries, r)
	}
}
