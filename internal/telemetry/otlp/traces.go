package otlp

import (
	"context"
	"log/slog"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
)

// RunTraces exports the spans of a provider until ctx ends, and then shuts the provider down.
func RunTraces(ctx context.Context, e *otelenv.Exporter, provider *sdktrace.TracerProvider, local *slog.Logger) error {
	c, err := connect(e, local)
	if err != nil {
		return err
	}
	Quietly(func() {
		var exporter sdktrace.SpanExporter
		if exporter, err = c.spanExporter(context.WithoutCancel(ctx)); err == nil {
			provider.RegisterSpanProcessor(sdktrace.NewBatchSpanProcessor(spanExporter{exporter, c}))
		}
	})
	if err != nil {
		c.disconnect()
		return fault.Wrap(fault.Invalid, err, "cannot export traces to %s", e.URL.Host)
	}
	<-ctx.Done()
	c.flush(provider.Shutdown)
	return nil
}

func (c *collector) spanExporter(ctx context.Context) (sdktrace.SpanExporter, error) {
	if c.GRPC {
		return otlptracegrpc.New(ctx, otlptracegrpc.WithGRPCConn(c.conn), otlptracegrpc.WithHeaders(c.Headers),
			otlptracegrpc.WithTimeout(c.Timeout), otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig(c.retry())))
	}
	compression := otlptracehttp.NoCompression
	if c.Gzip {
		compression = otlptracehttp.GzipCompression
	}
	return otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(c.client), otlptracehttp.WithEndpointURL(c.URL.String()),
		otlptracehttp.WithTLSClientConfig(c.TLS), otlptracehttp.WithHeaders(c.Headers), otlptracehttp.WithCompression(compression),
		otlptracehttp.WithEncoding(otlptracehttp.EncodingProtobuf), otlptracehttp.WithRetry(otlptracehttp.RetryConfig(c.retry())))
}

type spanExporter struct {
	sdktrace.SpanExporter
	collector *collector
}

func (e spanExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	e.collector.export(ctx, func(ctx context.Context) error { return e.SpanExporter.ExportSpans(ctx, spans) })
	return nil
}
