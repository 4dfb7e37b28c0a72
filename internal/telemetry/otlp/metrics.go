package otlp

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	bridge "go.opentelemetry.io/contrib/bridges/prometheus"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetricgrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
)

// maxPoints limits the data points of one request, which a collector accepts up to 4 MiB.
const maxPoints = 2000

// Metrics exports the metrics of a provider.
type Metrics struct {
	// Reader must be registered with the provider.
	Reader *sdkmetric.ManualReader

	exporter *otelenv.Exporter
	resource *resource.Resource
	runtime  prometheus.Gatherer
	log      *slog.Logger
}

// NewMetrics returns the export of metrics, which includes those of runtime. s.Metrics must be set.
func NewMetrics(s *otelenv.Settings, res *resource.Resource, runtime prometheus.Gatherer, local *slog.Logger) *Metrics {
	temporality := sdkmetric.CumulativeTemporalitySelector
	switch s.Temporality {
	case "delta":
		temporality = sdkmetric.DeltaTemporalitySelector
	case "lowmemory":
		temporality = sdkmetric.LowMemoryTemporalitySelector
	}
	aggregation := func(kind sdkmetric.InstrumentKind) sdkmetric.Aggregation {
		if s.ExponentialHistograms && kind == sdkmetric.InstrumentKindHistogram {
			return sdkmetric.AggregationBase2ExponentialHistogram{MaxSize: 160, MaxScale: 20}
		}
		return sdkmetric.DefaultAggregationSelector(kind)
	}
	return &Metrics{
		Reader:   sdkmetric.NewManualReader(sdkmetric.WithTemporalitySelector(temporality), sdkmetric.WithAggregationSelector(aggregation)),
		exporter: s.Metrics, resource: res, runtime: runtime, log: local,
	}
}

// Run exports the metrics periodically, and once more when ctx ends.
func (m *Metrics) Run(ctx context.Context) error {
	c, err := connect(m.exporter, m.log)
	if err != nil {
		return err
	}
	// A periodic reader starts when it is created, and cannot be added to a provider later. So it
	// gets a provider of its own, and takes its data from Reader.
	var periodic *sdkmetric.MeterProvider
	Quietly(func() {
		var exporter sdkmetric.Exporter
		if exporter, err = c.metricExporter(context.WithoutCancel(ctx)); err == nil {
			periodic = sdkmetric.NewMeterProvider(sdkmetric.WithResource(m.resource), sdkmetric.WithReader(
				sdkmetric.NewPeriodicReader(metricExporter{exporter, c}, sdkmetric.WithMaxExportBatchSize(maxPoints),
					sdkmetric.WithProducer(producer{m.Reader, c}), sdkmetric.WithProducer(bridge.NewMetricProducer(bridge.WithGatherer(m.runtime))))))
		}
	})
	if err != nil {
		c.disconnect()
		return fault.Wrap(fault.Invalid, err, "cannot export metrics to %s", m.exporter.URL.Host)
	}
	<-ctx.Done()
	c.flush(periodic.Shutdown)
	return nil
}

// producer passes on what a reader collects.
type producer struct {
	reader    *sdkmetric.ManualReader
	collector *collector
}

// Produce does not return errors, because one failing callback would prevent the whole export.
func (p producer) Produce(ctx context.Context) ([]metricdata.ScopeMetrics, error) {
	var all metricdata.ResourceMetrics
	if err := p.reader.Collect(ctx, &all); err != nil && ctx.Err() == nil {
		p.collector.log.Warn("cannot collect some metrics", "error", err)
	}
	return all.ScopeMetrics, nil
}

func (c *collector) metricExporter(ctx context.Context) (sdkmetric.Exporter, error) {
	if c.GRPC {
		return otlpmetricgrpc.New(ctx, otlpmetricgrpc.WithGRPCConn(c.conn), otlpmetricgrpc.WithHeaders(c.Headers),
			otlpmetricgrpc.WithTimeout(c.Timeout), otlpmetricgrpc.WithRetry(otlpmetricgrpc.RetryConfig(c.retry())))
	}
	compression := otlpmetrichttp.NoCompression
	if c.Gzip {
		compression = otlpmetrichttp.GzipCompression
	}
	return otlpmetrichttp.New(ctx, otlpmetrichttp.WithHTTPClient(c.client), otlpmetrichttp.WithEndpointURL(c.URL.String()),
		otlpmetrichttp.WithTLSClientConfig(c.TLS), otlpmetrichttp.WithHeaders(c.Headers), otlpmetrichttp.WithCompression(compression),
		otlpmetrichttp.WithRetry(otlpmetrichttp.RetryConfig(c.retry())))
}

type metricExporter struct {
	sdkmetric.Exporter
	collector *collector
}

func (e metricExporter) Export(ctx context.Context, metrics *metricdata.ResourceMetrics) error {
	e.collector.export(ctx, func(ctx context.Context) error { return e.Exporter.Export(ctx, metrics) })
	return nil
}
