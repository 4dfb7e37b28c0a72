// Package testotlp is an OTLP collector for tests. It accepts traces, metrics and logs over gRPC and
// HTTP on one loopback port, up to 4 MiB per request. A Collector is safe for concurrent use.
package testotlp

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	collogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	colmetrics "go.opentelemetry.io/proto/otlp/collector/metrics/v1"
	coltrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/otlp/metrics/v1"
	traces "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// Item is a span, metric or log record with the attributes of its resource.
type Item[T any] struct {
	Data     T
	Resource map[string]string
}

// Received is everything that a collector has received.
type Received struct {
	Requests []*http.Request
	Spans    []Item[*traces.Span]
	Metrics  []Item[*metrics.Metric]
	Logs     []Item[*logs.LogRecord]
}

// Collector is a running collector.
type Collector struct {
	URL string

	mu  sync.Mutex
	got Received
}

// Start runs a collector until the test ends. config is nil for plaintext.
func Start(t testing.TB, config *tls.Config) *Collector {
	c, g := &Collector{}, grpc.NewServer()
	coltrace.RegisterTraceServiceServer(g, traceService{c: c})
	colmetrics.RegisterMetricsServiceServer(g, metricService{c: c})
	collogs.RegisterLogsServiceServer(g, logService{c: c})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		c.got.Requests = append(c.got.Requests, r.Clone(context.Background()))
		c.mu.Unlock()
		if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			g.ServeHTTP(w, r)
		} else if err := c.receiveHTTP(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	if server.TLS, server.EnableHTTP2 = config, true; config != nil {
		server.StartTLS()
	} else {
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetHTTP1(true)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
	}
	t.Cleanup(func() { server.CloseClientConnections(); server.Close(); g.Stop() })
	c.URL = server.URL
	return c
}

// Received returns what has arrived so far.
func (c *Collector) Received() Received {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Received{slices.Clone(c.got.Requests), slices.Clone(c.got.Spans), slices.Clone(c.got.Metrics), slices.Clone(c.got.Logs)}
}

// Strings returns the attributes that have string values.
func Strings(attrs []*common.KeyValue) map[string]string {
	all := map[string]string{}
	for _, a := range attrs {
		all[a.GetKey()] = a.GetValue().GetStringValue()
	}
	return all
}

// receiveHTTP takes the signal from the last element of the path.
func (c *Collector) receiveHTTP(r *http.Request) (err error) {
	body := r.Body
	if r.Header.Get("Content-Encoding") == "gzip" {
		if body, err = gzip.NewReader(body); err != nil {
			return err
		}
	}
	data, err := io.ReadAll(http.MaxBytesReader(nil, body, 4<<20))
	if err != nil {
		return err
	}
	var m proto.Message
	switch path.Base(r.URL.Path) {
	case "traces":
		m = &coltrace.ExportTraceServiceRequest{}
	case "metrics":
		m = &colmetrics.ExportMetricsServiceRequest{}
	case "logs":
		m = &collogs.ExportLogsServiceRequest{}
	default:
		return http.ErrNotSupported
	}
	if err := proto.Unmarshal(data, m); err != nil {
		return err
	}
	c.add(m)
	return nil
}

func (c *Collector) add(request proto.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch r := request.(type) {
	case *coltrace.ExportTraceServiceRequest:
		for _, res := range r.GetResourceSpans() {
			for _, scope := range res.GetScopeSpans() {
				c.got.Spans = appendItems(c.got.Spans, scope.GetSpans(), res.GetResource().GetAttributes())
			}
		}
	case *colmetrics.ExportMetricsServiceRequest:
		for _, res := range r.GetResourceMetrics() {
			for _, scope := range res.GetScopeMetrics() {
				c.got.Metrics = appendItems(c.got.Metrics, scope.GetMetrics(), res.GetResource().GetAttributes())
			}
		}
	case *collogs.ExportLogsServiceRequest:
		for _, res := range r.GetResourceLogs() {
			for _, scope := range res.GetScopeLogs() {
				c.got.Logs = appendItems(c.got.Logs, scope.GetLogRecords(), res.GetResource().GetAttributes())
			}
		}
	}
}

func appendItems[T any](items []Item[T], data []T, resource []*common.KeyValue) []Item[T] {
	attrs := Strings(resource)
	for _, d := range data {
		items = append(items, Item[T]{d, attrs})
	}
	return items
}

type traceService struct {
	coltrace.UnimplementedTraceServiceServer
	c *Collector
}

func (s traceService) Export(_ context.Context, r *coltrace.ExportTraceServiceRequest) (*coltrace.ExportTraceServiceResponse, error) {
	s.c.add(r)
	return &coltrace.ExportTraceServiceResponse{}, nil
}

type metricService struct {
	colmetrics.UnimplementedMetricsServiceServer
	c *Collector
}

func (s metricService) Export(_ context.Context, r *colmetrics.ExportMetricsServiceRequest) (*colmetrics.ExportMetricsServiceResponse, error) {
	s.c.add(r)
	return &colmetrics.ExportMetricsServiceResponse{}, nil
}

type logService struct {
	collogs.UnimplementedLogsServiceServer
	c *Collector
}

func (s logService) Export(_ context.Context, r *collogs.ExportLogsServiceRequest) (*collogs.ExportLogsServiceResponse, error) {
	s.c.add(r)
	return &collogs.ExportLogsServiceResponse{}, nil
}
