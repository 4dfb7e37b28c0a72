package telemetry

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/otlp/metrics/v1"

	"supercluster/registry/rbac"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/wait"
)

// exporting is a Telemetry whose export is running.
type exporting struct {
	*Telemetry
	// stop flushes and ends the export.
	stop func()

	mu      sync.Mutex
	printed bytes.Buffer
}

func (e *exporting) Write(line []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.printed.Write(line)
}

func (e *exporting) output() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.printed.String()
}

// export sets variables, in which ~ stands for OTEL_EXPORTER_OTLP_, and starts the export.
func export(t *testing.T, variables ...string) *exporting {
	t.Helper()
	for _, v := range variables {
		name, value, _ := strings.Cut(strings.Replace(v, "~", "OTEL_EXPORTER_OTLP_", 1), "=")
		t.Setenv(name, value)
	}
	e := &exporting{}
	e.Telemetry = make1(t, Config{Output: e, Version: "1.2.3", Region: "dc1", Node: "n1"})
	var stops []func()
	for _, run := range []func(context.Context) error{e.ExportMetrics, e.Run} {
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- run(ctx) }()
		stops = append(stops, func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
	e.stop = sync.OnceFunc(func() { stops[0](); stops[1]() })
	t.Cleanup(e.stop)
	return e
}

func (e *exporting) counter(t *testing.T) metric.Int64Counter {
	t.Helper()
	counter, err := e.Meter("test").Int64Counter("supercluster.test.things")
	if err != nil {
		t.Fatal(err)
	}
	return counter
}

func (e *exporting) scrape() string {
	page := httptest.NewRecorder()
	e.Metrics().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	return page.Body.String()
}

// points returns the data points of the counter.
func points(c *testotlp.Collector) (all []*metrics.NumberDataPoint) {
	for _, m := range c.Received().Metrics {
		if m.Data.GetName() == "supercluster.test.things" {
			all = append(all, m.Data.GetSum().GetDataPoints()...)
		}
	}
	return all
}

func logged(c *testotlp.Collector, message string) (all []*logs.LogRecord) {
	for _, r := range c.Received().Logs {
		if r.Data.GetBody().GetStringValue() == message {
			all = append(all, r.Data)
		}
	}
	return all
}

var promptly = []string{"OTEL_BSP_SCHEDULE_DELAY=5", "OTEL_BLRP_SCHEDULE_DELAY=5", "OTEL_METRIC_EXPORT_INTERVAL=20"}

// mutualTLS returns the configuration of a collector, and the variables for its client.
func mutualTLS(t *testing.T) (*tls.Config, []string) {
	ca, dir := testca.New(), t.TempDir()
	testca.Write(filepath.Join(dir, "ca"), ca.Certificate)
	testca.Write(filepath.Join(dir, "client"), ca.Issue())
	config := &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool()}
	return config, []string{"~CERTIFICATE=" + dir + "/ca.pem", "~CLIENT_CERTIFICATE=" + dir + "/client.pem", "~CLIENT_KEY=" + dir + "/client.key"}
}

func TestExport_AllSignals(t *testing.T) {
	config, files := mutualTLS(t)
	for _, protocol := range []string{"grpc", "http/protobuf"} {
		for _, config := range []*tls.Config{nil, config} {
			t.Run(fmt.Sprint(protocol, " tls=", config != nil), func(t *testing.T) {
				c := testotlp.Start(t, config)
				e := export(t, slices.Concat(promptly, files, []string{
					"~ENDPOINT=" + c.URL, "~PROTOCOL=" + protocol, "~COMPRESSION=gzip", "~HEADERS=api-key=a%20b",
					"OTEL_SERVICE_NAME=mesh", "OTEL_RESOURCE_ATTRIBUTES=team=a%2Cb,service.name=other,supercluster.node=other",
				})...)
				e.counter(t).Add(t.Context(), 3)
				wait.For(t, time.Minute, "all signals", func() bool {
					_, span := e.Tracer("test").Start(t.Context(), "put")
					span.End()
					return len(c.Received().Spans) > 0 && len(points(c)) > 0 && len(logged(c, "exporting telemetry over OTLP")) == 3
				})
				e.stop()
				checkReceived(t, c.Received())
				if got := points(c)[0].GetAsInt(); got != 3 {
					t.Errorf("the counter is %d", got)
				}
			})
		}
	}
}

func checkReceived(t *testing.T, got testotlp.Received) {
	t.Helper()
	for _, r := range got.Requests {
		if r.Header.Get("Api-Key") != "a b" || r.Header.Get("Grpc-Encoding")+r.Header.Get("Content-Encoding") != "gzip" {
			t.Errorf("%s has the headers %v", r.URL, r.Header)
		}
	}
	for _, resource := range []map[string]string{got.Spans[0].Resource, got.Metrics[0].Resource, got.Logs[0].Resource} {
		for key, want := range map[string]string{
			"service.name": "mesh", "service.version": "1.2.3", "service.instance.id": "dc1/n1", "team": "a,b", "supercluster.node": "n1",
		} {
			if resource[key] != want {
				t.Errorf("%s is %q, want %q", key, resource[key], want)
			}
		}
	}
	if !slices.ContainsFunc(got.Metrics, func(m testotlp.Item[*metrics.Metric]) bool { return m.Data.GetName() == "go_goroutines" }) {
		t.Error("the metrics of the Go runtime are missing")
	}
}

func TestExport_Disabled(t *testing.T) {
	c := testotlp.Start(t, nil)
	e := export(t, "~ENDPOINT="+c.URL, "OTEL_SDK_DISABLED=true")
	e.counter(t).Add(t.Context(), 3)
	e.Log().Warn("a line")
	if !strings.Contains(e.scrape(), "supercluster_test_things_total 3\n") || e.Tracer("test") != nil {
		t.Error("want /metrics, and no tracer")
	}
	if e.stop(); len(c.Received().Requests) > 0 {
		t.Errorf("the collector received %v", c.Received().Requests[0].URL)
	}
}

// Neither the temporality nor the aggregation of the export changes what Prometheus scrapes.
func TestExport_LeavesPrometheusAlone(t *testing.T) {
	c := testotlp.Start(t, nil)
	var pages []string
	for _, endpoint := range []string{"", c.URL + "/v1/metrics"} {
		e := export(t, "~METRICS_ENDPOINT="+endpoint, "OTEL_METRIC_EXPORT_INTERVAL=5", "OTEL_RESOURCE_ATTRIBUTES=a=b",
			"~METRICS_TEMPORALITY_PREFERENCE=Delta", "~METRICS_DEFAULT_HISTOGRAM_AGGREGATION=base2_exponential_bucket_histogram")
		histogram, err := e.Meter("test").Float64Histogram("supercluster.test.time", metric.WithExplicitBucketBoundaries(1, 2))
		if err != nil {
			t.Fatal(err)
		}
		histogram.Record(t.Context(), 1.5)
		for n := range 2 {
			e.counter(t).Add(t.Context(), 3)
			wait.For(t, time.Minute, "the counter", func() bool { return endpoint == "" || len(points(c)) > n })
		}
		pages = append(pages, regexp.MustCompile(`(?m)^(go|process)_.*\n`).ReplaceAllString(e.scrape(), ""))
		e.stop()
	}
	if pages[0] != pages[1] || !strings.Contains(pages[0], "supercluster_test_things_total 6\n") {
		t.Errorf("without the export:\n%s\nwith it:\n%s", pages[0], pages[1])
	}
	if got := points(c); len(got) != 2 || got[1].GetAsInt() != 3 {
		t.Errorf("the deltas are %v", got)
	}
	if !slices.ContainsFunc(c.Received().Metrics, func(m testotlp.Item[*metrics.Metric]) bool { return m.Data.GetExponentialHistogram() != nil }) {
		t.Error("no histogram is exponential")
	}
}

type hidden struct{ secret string }

func (hidden) LogValue() slog.Value { return slog.StringValue("hidden") }

func TestExport_LogRecords(t *testing.T) {
	const jwt = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.c2lnbmF0dXJl"
	token := rbac.TokenPrefix + strings.Repeat("a", 16) + "_" + strings.Repeat("b", 52)
	c := testotlp.Start(t, nil)
	e := export(t, "~ENDPOINT="+c.URL, "OTEL_BLRP_SCHEDULE_DELAY=5")
	ctx, span := e.Tracer("test").Start(t.Context(), "call")
	e.Log().Debug("below the level")
	e.Log().With("part", "api", "with", token).WithGroup("g").WarnContext(ctx, "call",
		"n", 7, "text", "a\xffb "+jwt, "error", errors.New(token), "list", []string{jwt}, "bytes", []byte(token), token, true,
		"struct", struct{ T string }{token}, "valuer", hidden{"bbbbbbbb"}, "nil", (*netip.Addr)(nil), "cut", strings.Repeat(".", 8150)+token,
		slog.Group("inner", "took", time.Second))
	e.Log().Error("message " + token)
	wait.For(t, time.Minute, "the records", func() bool { return len(c.Received().Logs) >= 5 })
	e.stop()
	all := c.Received().Logs
	if text := fmt.Sprint(all); len(all) != 5 || strings.Contains(text, "bbbbbbbb") || strings.Contains(text, "c2lnbmF0dXJl") {
		t.Errorf("want 5 records without secrets, got %s", text)
	}
	r, id := logged(c, "call")[0], span.SpanContext()
	if [16]byte(r.GetTraceId()) != id.TraceID() || [8]byte(r.GetSpanId()) != id.SpanID() || r.GetSeverityNumber() != logs.SeverityNumber_SEVERITY_NUMBER_WARN {
		t.Errorf("the record has the trace %x, span %x and severity %v", r.GetTraceId(), r.GetSpanId(), r.GetSeverityNumber())
	}
	attrs := testotlp.Strings(r.GetAttributes())
	if attrs["part"] != "api" || attrs["g.text"] != "a\uFFFDb [redacted]" || attrs["g.inner.took"] != "1s" || r.GetAttributes()[2].GetValue().GetIntValue() != 7 {
		t.Errorf("attributes: %v", r.GetAttributes())
	}
}

// A collector that quotes the credential, or redirects, causes one warning per signal.
func TestExport_FailingCollector(t *testing.T) {
	other := testotlp.Start(t, nil)
	var requests, logRequests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/v1/traces":
			http.Redirect(w, r, other.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		case "/v1/logs":
			logRequests.Add(1)
		}
		http.Error(w, "unknown token "+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), http.StatusUnauthorized)
	}))
	t.Cleanup(server.Close)
	e := export(t, append(promptly, "~ENDPOINT="+server.URL, "~HEADERS=authorization=Bearer hunter2,hunter3,b=hunter4%zz")...)
	wait.For(t, time.Minute, "repeated failures", func() bool {
		_, span := e.Tracer("test").Start(t.Context(), "put")
		span.End()
		return requests.Load() > 20 && strings.Count(e.output(), "cannot export telemetry") >= 3
	})
	e.stop()
	if out := e.output(); strings.Count(out, "\n") != 2+3+3 || strings.Contains(out, "hunter") || !strings.Contains(out, "unknown token [redacted]") {
		t.Errorf("want 2 warnings about headers, 3 destinations and 3 failures, without header values:\n%s", out)
	}
	if logRequests.Load() > 5 || len(other.Received().Requests) > 0 { // at most one for each record of New
		t.Errorf("%d exports of logs, %d redirected requests", logRequests.Load(), len(other.Received().Requests))
	}
}

// While a collector does not respond, callers do not wait and the queue does not grow.
func TestExport_StalledCollector(t *testing.T) {
	var stalled, kept atomic.Int64
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		stalled.Add(1)
		<-release
		kept.Add(int64(bytes.Count(body, []byte("a record"))))
	}))
	t.Cleanup(server.Close)
	e := export(t, "~LOGS_ENDPOINT="+server.URL, "~TIMEOUT=0", "OTEL_BLRP_SCHEDULE_DELAY=5", "OTEL_BLRP_MAX_QUEUE_SIZE=100")
	wait.For(t, time.Minute, "the first export", func() bool { return stalled.Load() > 0 })
	for range 5000 {
		e.Log().Info("a record")
	}
	close(release)
	wait.For(t, time.Minute, "the queued records", func() bool { return kept.Load() >= 100 })
	if e.stop(); kept.Load() != 100 {
		t.Errorf("%d records were kept, want the 100 of the queue", kept.Load())
	}
}
