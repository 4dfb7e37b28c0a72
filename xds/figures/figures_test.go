package figures

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	dto "github.com/prometheus/client_model/go"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
	"supercluster/xds/envoystats"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// harness is a server that listens, and a client of it.
type harness struct {
	*Server
	client metricsv3.MetricsServiceClient
}

func serve(t *testing.T, l Limits, m ...metric.Meter) *harness {
	t.Helper()
	s, err := New(Config{Limits: l, Meter: append(m, nil)[0], Healthy: func(string, string, string) int { return 3 }, Identify: func(_ context.Context, n *corev3.Node) (Proxy, error) {
		if n.GetId() == "" {
			return Proxy{}, fault.Field("node.id", "is empty")
		}
		interval, _ := time.ParseDuration(n.GetId()) // a proxy that has one is named after it
		return Proxy{ID: n.GetId(), Tenant: "default", Namespace: "default", Interval: interval}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	lis := testio.Listen(t)
	g := grpc.NewServer()
	s.Register(g)
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(lis) })
	conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); s.End(); g.Stop(); serving.Wait() })
	return &harness{s, metricsv3.NewMetricsServiceClient(conn)}
}

type stream = grpc.ClientStreamingClient[metricsv3.StreamMetricsMessage, metricsv3.StreamMetricsResponse]

func (h *harness) open(t *testing.T, id string, first ...*dto.MetricFamily) stream {
	t.Helper()
	g, err := h.client.StreamMetrics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	who := &metricsv3.StreamMetricsMessage_Identifier{Node: &corev3.Node{Id: id}}
	if err := g.Send(&metricsv3.StreamMetricsMessage{Identifier: who, EnvoyMetrics: first}); err != nil && !errors.Is(err, io.EOF) { // refused
		t.Fatal(err)
	}
	return g
}

func counter(name string, n float64, at int64) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Metric: []*dto.Metric{{Counter: &dto.Counter{Value: &n}, TimestampMs: &at}}}
}

// services are the rates by service.
func (h *harness) services() map[string]float64 {
	all := map[string]float64{}
	for _, x := range Merge(h.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE)) {
		all[x.GetName()+"."+x.GetNamespace()+"."+x.GetPort()] = x.GetRequestsPerSecond()
	}
	return all
}

func TestFigures_OfSeveralProxies(t *testing.T) {
	h := serve(t, Limits{})
	one := h.open(t, "a", counter("cluster.web.upstream_rq_2xx", 50, 1000), counter("cluster.web/prod/admin.upstream_rq_5xx", 5, 1000))
	h.open(t, "b", counter("cluster.web@dc2.upstream_rq_2xx", 100, 7000), counter("cluster.web.external.upstream_rq_2xx", 9, 7000),
		counter("cluster.supercluster.upstream_rq_2xx", 9, 7000), counter("cluster.supercluster/default.upstream_rq_2xx", 5, 7000))
	wait.For(t, 10*time.Second, "the sums", func() bool {
		return fmt.Sprint(h.services()) == "map[supercluster.default.:1 web.default.:30 web.prod.admin:1]"
	})
	// The next figures cover the time since the last ones. What is not in them is gone.
	if err := one.Send(&metricsv3.StreamMetricsMessage{EnvoyMetrics: []*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 50, 3000)}}); err != nil {
		t.Fatal(err)
	}
	wait.For(t, 10*time.Second, "the next ones", func() bool { return h.services()["web.default."] == 45 && h.services()["web.prod.admin"] == 0 })
	if _, err := one.CloseAndRecv(); err == nil {
		t.Error("the server answered what Envoy does not read")
	}
	wait.For(t, 10*time.Second, "the proxy is gone", func() bool { return h.services()["web.default."] == 20 })
}

// A proxy that ends sends its last figures and breaks the connection at once.
func TestFigures_GoWithTheConnection(t *testing.T) {
	h := serve(t, Limits{})
	for range 40 {
		ctx, cancel := context.WithCancel(t.Context())
		g, err := h.client.StreamMetrics(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for range 5 {
			m := &metricsv3.StreamMetricsMessage{
				Identifier:   &metricsv3.StreamMetricsMessage_Identifier{Node: &corev3.Node{Id: "a"}},
				EnvoyMetrics: slices.Repeat([]*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 1, 1)}, 300),
			}
			if err := g.Send(m); err != nil {
				t.Fatal(err)
			}
		}
		wait.For(t, 10*time.Second, "the first figures", func() bool { return len(h.services()) == 1 })
		cancel()
		wait.For(t, 10*time.Second, "they are gone", func() bool { return len(h.services()) == 0 })
	}
}

// What was counted stays in the metrics when its proxy leaves.
func TestFigures_Metrics(t *testing.T) {
	tel, err := telemetry.New(telemetry.Config{Level: "info", Format: "text", Output: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	h := serve(t, Limits{}, tel.Meter("test"))
	times := &dto.MetricFamily{Name: proto.String("vhost.edge.default.hosts/a.route.example.route.shop.upstream_rq_time"), Metric: []*dto.Metric{{
		TimestampMs: proto.Int64(1), Histogram: &dto.Histogram{SampleCount: proto.Uint64(9), Bucket: []*dto.Bucket{
			{UpperBound: proto.Float64(10), CumulativeCount: proto.Uint64(4)}, {UpperBound: proto.Float64(20), CumulativeCount: proto.Uint64(9)},
		}},
	}}}
	g := h.open(t, "a", counter("cluster.web/prod/admin.upstream_rq_5xx", 5, 1), times)
	shows := func(lines ...string) func() bool {
		return func() bool {
			w := httptest.NewRecorder()
			tel.Metrics().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
			return !slices.ContainsFunc(lines, func(l string) bool { return !strings.Contains(w.Body.String(), "\nsupercluster_traffic_"+l+"\n") })
		}
	}
	const web, shop = `namespace="prod",port="admin",service="web"`, `namespace="default",route="shop",tenant="default"`
	counted := []string{
		`requests_total{code="5xx",` + web + `,tenant="default"} 5`,
		`route_requests_within_total{le="0.01",` + shop + `} 4`, `route_requests_within_total{le="+Inf",` + shop + `} 9`,
	}
	wait.For(t, 10*time.Second, "all metrics", shows(append(counted, "proxies 1", `backends{`+web+`,state="healthy",tenant="default"} 3`)...))
	_ = g.CloseSend()
	wait.For(t, 10*time.Second, "the counters alone", shows(append(counted, "proxies 0")...))
}

// What is too much is refused or left out, whoever sends it.
func TestFigures_Limits(t *testing.T) {
	many := func(n int) (all []*dto.MetricFamily) {
		for i := range n {
			all = append(all, counter(fmt.Sprintf("cluster.s%d.upstream_rq_2xx", i), 1, 1))
		}
		return all
	}
	h := serve(t, Limits{Streams: 2, PerProxy: 10, All: 15, Named: 5, Messages: 1, Silent: time.Hour})
	first := h.open(t, "a", many(20)...)
	wait.For(t, 10*time.Second, "ten of one proxy", func() bool { return len(h.services()) == 10 })
	h.open(t, "b", many(20)...)
	wait.For(t, 10*time.Second, "fifteen of all", func() bool { h.mu.Lock(); defer h.mu.Unlock(); return h.table.series == 15 && len(h.table.names) == 5 })
	if _, err := h.open(t, "c").CloseAndRecv(); err == nil {
		t.Error("a third stream was taken")
	}
	for range 10 {
		_ = first.Send(&metricsv3.StreamMetricsMessage{EnvoyMetrics: many(1)}) // fails when the server has refused
	}
	wait.For(t, 10*time.Second, "who floods is gone", func() bool { h.mu.Lock(); defer h.mu.Unlock(); return h.table.series == 5 && len(h.table.proxies) == 1 })

	quick := serve(t, Limits{Silent: 50 * time.Millisecond})
	if err := quick.open(t, "silent", many(1)...).RecvMsg(&metricsv3.StreamMetricsResponse{}); err == nil {
		t.Error("a silent proxy was answered")
	}
	wait.For(t, 10*time.Second, "a silent proxy is gone", func() bool { return len(quick.services()) == 0 })
	if err := quick.open(t, "5.1s", many(1)...).RecvMsg(&metricsv3.StreamMetricsResponse{}); !strings.Contains(fmt.Sprint(err), "nothing for 150ms") {
		t.Errorf("a longer interval must extend the limit: %v", err)
	}
	if _, err := quick.open(t, "").CloseAndRecv(); err == nil {
		t.Error("a proxy without a name was taken")
	}
}

// Numbers that no proxy counts do not reach the sums.
func TestFigures_Nonsense(t *testing.T) {
	var c counts
	c.spread(&envoystats.Stat{Samples: 5, Buckets: []envoystats.Bucket{{Bound: 1, Count: 4}, {Bound: 3, Count: 2}, {Bound: 1e9, Count: 1 << 63}}})
	if want := (counts{times: [buckets]float64{1: 4, buckets - 1: 1}}); c != want {
		t.Errorf("%v, want %v", c, want)
	}
}

func TestFigures_FullTableIsSearchedOnlyWhenANameCanBeIdle(t *testing.T) {
	limits := Limits{Named: 2, Idle: time.Hour}.withDefaults()
	table, start, one := newTable(&limits), time.Unix(1_800_000_000, 0), &counts{answers: [classes]float64{1}}
	count := func(name string, after time.Duration) bool {
		table.count(&target{who: who{name: name}}, one, start.Add(after))
		return table.names[who{name: name}] != nil
	}
	if !count("a", 0) || !count("b", 10*time.Minute) || count("c", 20*time.Minute) {
		t.Fatalf("names: %v", table.names)
	}
	table.names[who{name: "a"}].last = time.Time{} // a search would now remove it
	if count("c", time.Hour) {
		t.Error("the table was searched before any name could be idle")
	}
	if !count("c", 61*time.Minute) || count("d", 62*time.Minute) || !count("d", 71*time.Minute) {
		t.Errorf("idle names did not make room: %v", table.names)
	}
}

func TestFigures_GaugesNameALimitedNumberOfServices(t *testing.T) {
	s, p := reporting(t, Limits{Named: 2}, "a")
	s.addFamilies(t, p, []*dto.MetricFamily{
		counter("cluster.c.upstream_rq_2xx", 0, 1), counter("cluster.d.upstream_rq_2xx", 5, 1),
		counter("cluster.a.upstream_rq_2xx", 0, 1), counter("cluster.b.upstream_rq_2xx", 0, 1),
	})
	if got := s.namedServices(); len(got) != 2 || got[0].GetName() != "d" || got[1].GetName() != "a" {
		t.Errorf("got %v, want d, which has requests, and then a", got)
	}
}

// reportOf returns a report that arrived in two frames.
func reportOf(encoded []byte) *Report {
	var r Report
	r.Hold(mem.BufferSlice{mem.SliceBuffer(encoded[:len(encoded)/2]), mem.SliceBuffer(encoded[len(encoded)/2:])})
	return &r
}

// addFamilies processes a report of a proxy.
func (s *Server) addFamilies(t *testing.T, p *proxy, families []*dto.MetricFamily) {
	t.Helper()
	report, err := proto.Marshal(&metricsv3.StreamMetricsMessage{EnvoyMetrics: families})
	if err = errors.Join(err, s.process(p, reportOf(report))); err != nil {
		t.Fatal(err)
	}
}

func TestFigures_AReportThatWaitsTooLongIsSkipped(t *testing.T) {
	s, p := reporting(t, Limits{Wait: time.Millisecond}, "a")
	told := 0
	p.Skipped = func() { told++ }
	for range cap(s.decoders) {
		<-s.decoders
	}
	report := []*dto.MetricFamily{counter("cluster.web.upstream_rq_2xx", 5, 1)}
	s.addFamilies(t, p, report)
	if rows := s.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE); len(rows) != 0 || told != 1 || s.skipped.Load() != 1 {
		t.Fatalf("without a free decoder: rows %v, %d calls of Skipped, %d counted", rows, told, s.skipped.Load())
	}
	s.limits.Wait = time.Hour
	s.decoders <- &decoder{}
	s.addFamilies(t, p, report)
	if rows := s.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE); len(rows) != 1 || told != 1 {
		t.Errorf("with a free decoder: rows %v, %d calls of Skipped", rows, told)
	}
	if err := s.process(p, reportOf([]byte{0x12, 9})); !fault.Is(err, fault.Invalid) || len(s.decoders) != 1 {
		t.Errorf("a truncated report: %v, %d free decoders", err, len(s.decoders))
	}
}
