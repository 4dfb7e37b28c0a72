package otlp

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploggrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploghttp"
	otellog "go.opentelemetry.io/otel/log"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
)

const (
	// maxEarly limits the records that are kept until Run starts.
	maxEarly = 256
	// maxRecords limits the records of one request. With maxRecordBytes, it keeps the request below
	// the 4 MiB that a collector accepts.
	maxRecords = 200
)

// Logs exports log records.
type Logs struct {
	exporter *otelenv.Exporter
	resource *resource.Resource
	local    *slog.Logger

	mu     sync.Mutex
	logger otellog.Logger // nil until Run starts
	early  []earlyRecord
}

type earlyRecord struct {
	span   trace.SpanContext
	record otellog.Record
}

// NewLogs returns the export of logs. local is the log that is only printed.
func NewLogs(e *otelenv.Exporter, res *resource.Resource, local *slog.Logger) *Logs {
	return &Logs{exporter: e, resource: res, local: local}
}

// Log returns a logger that prints its records and exports them.
func (l *Logs) Log() *slog.Logger { return slog.New(&handler{Handler: l.local.Handler(), logs: l}) }

// Run exports records until ctx ends, and then flushes them.
func (l *Logs) Run(ctx context.Context) error {
	c, err := connect(l.exporter, l.local)
	if err != nil {
		return err
	}
	var provider *sdklog.LoggerProvider
	Quietly(func() {
		var exporter sdklog.Exporter
		if exporter, err = c.logExporter(context.WithoutCancel(ctx)); err == nil {
			provider = sdklog.NewLoggerProvider(sdklog.WithResource(l.resource), sdklog.WithProcessor(sdklog.NewBatchProcessor(logExporter{exporter, c})))
		}
	})
	if err != nil {
		c.disconnect()
		return fault.Wrap(fault.Invalid, err, "cannot export logs to %s", l.exporter.URL.Host)
	}
	l.start(provider.Logger("supercluster"))
	<-ctx.Done()
	c.flush(provider.Shutdown)
	return nil
}

func (l *Logs) start(logger otellog.Logger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.early {
		logger.Emit(trace.ContextWithSpanContext(context.Background(), e.span), e.record)
	}
	l.logger, l.early = logger, nil
}

func (l *Logs) emit(span trace.SpanContext, record otellog.Record) {
	l.mu.Lock()
	logger := l.logger
	if logger == nil && len(l.early) < maxEarly {
		l.early = append(l.early, earlyRecord{span, record})
	}
	l.mu.Unlock()
	if logger != nil {
		logger.Emit(trace.ContextWithSpanContext(context.Background(), span), record)
	}
}

func (c *collector) logExporter(ctx context.Context) (sdklog.Exporter, error) {
	if c.GRPC {
		return otlploggrpc.New(ctx, otlploggrpc.WithGRPCConn(c.conn), otlploggrpc.WithHeaders(c.Headers),
			otlploggrpc.WithTimeout(c.Timeout), otlploggrpc.WithRetry(otlploggrpc.RetryConfig(c.retry())))
	}
	compression := otlploghttp.NoCompression
	if c.Gzip {
		compression = otlploghttp.GzipCompression
	}
	return otlploghttp.New(ctx, otlploghttp.WithHTTPClient(c.client), otlploghttp.WithEndpointURL(c.URL.String()),
		otlploghttp.WithTLSClientConfig(c.TLS), otlploghttp.WithHeaders(c.Headers), otlploghttp.WithCompression(compression),
		otlploghttp.WithRetry(otlploghttp.RetryConfig(c.retry())))
}

type logExporter struct {
	sdklog.Exporter
	collector *collector
}

func (e logExporter) Export(ctx context.Context, records []sdklog.Record) error {
	for part := range slices.Chunk(records, maxRecords) {
		e.collector.export(ctx, func(ctx context.Context) error { return e.Exporter.Export(ctx, part) })
	}
	return nil
}
